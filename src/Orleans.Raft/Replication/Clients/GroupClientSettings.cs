namespace Orleans.Raft.Replication;

/// <summary>Limits of a group client.</summary>
internal sealed record GroupClientSettings
{
    /// <summary>This silo's name.</summary>
    public required string Silo { get; init; }

    /// <summary>Makes the errors that callers get.</summary>
    public required IGroupErrors Errors { get; init; }

    /// <summary>How long a write or a read may take before it fails with a timeout.</summary>
    public TimeSpan Budget { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long callers usually wait for their own answers, which limits the time in line.</summary>
    public TimeSpan CallerTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// A batch or read without an answer is sent again after this long; the wait doubles with each repeat.
    /// </summary>
    public TimeSpan ResendAfter { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Wait before a refused batch goes to the next replica, when no leader is known.</summary>
    public TimeSpan RetryAfter { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// A read waits this long for the silo's own replica, which may lag; then it goes to the leader
    /// (docs/safety/reads.md#lagging-reads).
    /// </summary>
    public TimeSpan LocalResendAfter { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// Batches without an answer at once. While that many are under way commands gather, which makes the next batch
    /// larger.
    /// </summary>
    public int MaxBatches { get; init; } = 4;

    /// <summary>Commands in one batch.</summary>
    public int MaxBatchCommands { get; init; } = 1024;

    /// <summary>Bytes of commands in one batch; a single command may be larger.</summary>
    public int MaxBatchBytes { get; init; } = 1 << 20;

    /// <summary>
    /// Largest command or query. One that fits no message would break channels again and again, and once in a leader's
    /// log it would block the group for ever.
    /// </summary>
    public int MaxRequestBytes { get; init; } = int.MaxValue;

    /// <summary>
    /// Number of the first read of each group; random in every incarnation, so that a late answer to a former one
    /// matches no read (docs/safety/history.md#incarnations).
    /// </summary>
    public long FirstRequest { get; init; } = 1;

    /// <summary>The least format of an entry with a given command; null if the first format serves all.</summary>
    public Func<ReadOnlyMemory<byte>, int>? EntryFormatOf { get; init; }

    /// <summary>Commands waiting at once; more are refused.</summary>
    public int MaxWaiting { get; init; } = 100_000;

    /// <summary>Gets the latencies of callers; null for a group that has none.</summary>
    public CallerLatencies? Latencies { get; init; }

    /// <summary>Gives requests their places, and paces commands; null for a group that is exempt.</summary>
    public Admission? Admission { get; init; }

    /// <summary>Is told how calls end; null for a group that has no callers in the application.</summary>
    public FailingCalls? Calls { get; init; }

    /// <summary>Where latencies are counted.</summary>
    public RaftMetrics Metrics { get; init; } = RaftMetrics.Unobserved;
}
