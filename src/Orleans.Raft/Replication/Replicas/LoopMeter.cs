namespace Orleans.Raft.Replication;

/// <summary>What a replica's loop has done in some time.</summary>
/// <param name="Busy">The time of its bursts.</param>
/// <param name="Lower">The time of the sampled commands and queries for a row in the lower half of the slots.</param>
/// <param name="Upper">The same for the upper half.</param>
/// <param name="Sampled">The time of all samples. Those of neither half, such as a query of an index, would cost both
/// halves of a split as much again.</param>
internal readonly record struct LoopWork(TimeSpan Busy, TimeSpan Lower, TimeSpan Upper, TimeSpan Sampled);

/// <summary>
/// Measures how busy a replica's loop is, and how a split would divide that work. All bursts are timed, but only some
/// commands and queries, because finding a slot takes a hash. The loop adds to it, and any thread may take the sums.
/// </summary>
/// <param name="machine">Knows the rows of commands and queries.</param>
/// <param name="middle">The first slot of the upper half.</param>
internal sealed class LoopMeter(IKeyedStateMachine machine, int middle)
{
    // A prime, so that callers who repeat a few kinds of request in turn are sampled evenly.
    private const int RequestsPerSample = 13;

    private long _requests;
    private long _busy;
    private long _lower;
    private long _upper;
    private long _other;

    /// <summary>A burst has ended that began at this <see cref="Platform.WorkTime"/>.</summary>
    public void OnBurst(TimeSpan began) => Add(ref _busy, Platform.Current.WorkTime - began);

    /// <summary>Counts a request, and returns the time at which it begins if it is a sample.</summary>
    public TimeSpan? BeginRequest() => ++_requests % RequestsPerSample == 0 ? Platform.Current.WorkTime : null;

    /// <summary>A sampled command was applied.</summary>
    public void OnCommand(TimeSpan began, ReadOnlyMemory<byte> command) =>
        OnSample(Platform.Current.WorkTime - began, machine.TargetOf(command));

    /// <summary>A sampled query was answered, or has left the loop.</summary>
    public void OnQuery(TimeSpan began, ReadOnlyMemory<byte> query) =>
        OnSample(
            Platform.Current.WorkTime - began,
            machine.ReachOf(query) is QueryScope.Row ? machine.RowOfQuery(query) : null
        );

    /// <summary>The work since the last call.</summary>
    public LoopWork Take()
    {
        var lower = Take(ref _lower);
        var upper = Take(ref _upper);
        return new(Take(ref _busy), lower, upper, lower + upper + Take(ref _other));
    }

    private static void Add(ref long sum, TimeSpan took) => Interlocked.Add(ref sum, took.Ticks);

    private static TimeSpan Take(ref long sum) => new(Interlocked.Exchange(ref sum, 0));

    private void OnSample(TimeSpan took, byte[]? row)
    {
        var slot = row is { Length: > 0 } ? machine.SlotOf(row) : -1;
        ref var half = ref slot < middle ? ref _lower : ref _upper;
        Add(ref slot < 0 ? ref _other : ref half, took);
    }
}
