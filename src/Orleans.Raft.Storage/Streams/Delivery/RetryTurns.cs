using System.Threading.Channels;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Bounds how many retries of one agent can fail per second.</summary>
/// <remarks>
/// Orleans retries each subscription on its own schedule, but all on the agent's one thread. Ten thousand subscriptions
/// that keep failing would leave no time for the others. So a retry waits for one of a few <b>turns</b>, in the order of
/// arrival. A retry that fails keeps its turn for a pause. One that succeeds passes it on at once, so a repaired
/// subscriber catches up quickly. At most one retry of each subscription waits.
/// </remarks>
internal sealed class RetryTurns(TimeProvider time)
{
    public const int Count = 32;

    public static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    /// <summary>A retry that takes longer continues without its turn.</summary>
    public static readonly TimeSpan LongestTurn = TimeSpan.FromSeconds(1);

    // Has an item for each turn that is taken.
    private readonly Channel<bool> _taken = Channel.CreateBounded<bool>(Count);

    /// <summary>Waits for a turn, which the caller must end with <see cref="EndAfterAsync"/>.</summary>
    public ValueTask TakeAsync(CancellationToken cancellationToken) =>
        _taken.Writer.WriteAsync(true, cancellationToken);

    /// <summary>Ends the turn in which a retry has begun.</summary>
    public async Task EndAfterAsync(Task retry)
    {
        var hasEnded = await retry.CompletesWithinAsync(LongestTurn, time, CancellationToken.None);
        if (hasEnded && !retry.IsCompletedSuccessfully)
        {
            await Task.Delay(Pause, time);
        }

        _taken.Reader.TryRead(out _);
    }
}
