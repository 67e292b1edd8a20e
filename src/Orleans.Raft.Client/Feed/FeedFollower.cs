using System.Runtime.CompilerServices;

namespace Orleans.Raft;

/// <summary>
/// Turns the single pages of a state feed into an endless sequence, in a silo or in a client. Reading a page changes nothing
/// for the consumer, whose position is only in its cursor. So a page that fails is simply requested again.
/// </summary>
internal static class FeedFollower
{
    private static readonly TimeSpan IdlePause = TimeSpan.FromSeconds(1);

    // Longer than an election, or the replacement of a lost silo as a gateway.
    private static readonly TimeSpan OutageLimit = TimeSpan.FromMinutes(1);
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(2));

    /// <summary>The pages after a cursor. The next one is requested only when the consumer asks for it.</summary>
    public static async IAsyncEnumerable<RaftChangePage<TState>> FollowAsync<TState>(
        Func<string?, CancellationToken, Task<RaftChangePage<TState>>> readAsync,
        string? cursor,
        TimeProvider time,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var page = await RepeatAsync(() => readAsync(cursor, cancellationToken), time, cancellationToken);
            yield return page;
            cursor = page.Cursor;
            if (!page.HasMore)
            {
                await Task.Delay(IdlePause, time, cancellationToken);
            }
        }
    }

    private static async Task<T> RepeatAsync<T>(
        Func<Task<T>> readAsync,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var deadline = Deadline.After(OutageLimit, time);
        for (var pauses = 0; ; pauses++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                return await readAsync();
            }
            catch (Exception failure) when (failure.IsWorthRepeating())
            {
                if (!await deadline.TryPauseAsync(Pauses.After(pauses), cancellationToken))
                {
                    throw;
                }
            }
        }
    }
}
