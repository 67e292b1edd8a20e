namespace Orleans.Raft.Testing;

/// <summary>The waits of a test cluster. They run on the machine's clock, and say what was missing when they end.</summary>
internal sealed class Waits
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(5);

    public static TimeProvider Time => Platform.Current.Time;

    /// <inheritdoc cref="RaftTestCluster.Timeout"/>
    public TimeSpan Limit { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>Waits for a task's end, whatever its result.</summary>
    public async Task ForAsync(Task task, string failure, CancellationToken cancellationToken)
    {
        if (!await task.CompletesWithinAsync(Limit, Time, cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new TimeoutException($"{failure} within {Limit}.");
        }
    }

    /// <summary>Asks until nothing is missing. The errors of a cluster in change count as something that is.</summary>
    /// <param name="findMissing">Describes what is missing; null if nothing is.</param>
    /// <param name="failure">The beginning of the error.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task UntilAsync(Func<Task<string?>> findMissing, string failure, CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(Limit, Time);
        while (await AskAsync(findMissing) is { } missing)
        {
            if (!await deadline.TryPauseAsync(Pause, cancellationToken))
            {
                throw new TimeoutException($"{failure} within {Limit}: {missing}");
            }
        }
    }

    private static async Task<string?> AskAsync(Func<Task<string?>> findMissing)
    {
        try
        {
            return await findMissing();
        }
        catch (OrleansException exception)
        {
            return exception.Message;
        }
    }
}
