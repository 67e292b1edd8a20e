using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The streams for which an agent has yet to register. It reads nothing meanwhile, so they explain a
/// <see cref="StalledQueue"/>. The agent changes them on its scheduler, and any thread may read them.
/// </summary>
internal sealed class PendingRegistrations
{
    // No larger than the agent's own table of streams.
    private readonly ConcurrentDictionary<StreamId, (long Order, string? Error)> _pending = new();
    private long _begun;

    /// <summary>Follows one attempt to register for a stream.</summary>
    public async Task FollowAsync(StreamId stream, Func<Task> register)
    {
        var order = _pending.GetOrAdd(stream, (_begun++, null)).Order;
        try
        {
            await register();
            Remove(stream);
        }
        catch (Exception exception)
        {
            _pending[stream] = (order, DeliveryAttempt.Describe(exception));
            throw;
        }
    }

    /// <summary>The agent no longer waits for a stream.</summary>
    public void Remove(StreamId stream) => _pending.TryRemove(stream, out _);

    /// <summary>The stream that the agent has waited for longest, and why; null if there is none.</summary>
    public (StreamId Stream, string Cause)? FindOldest()
    {
        if (_pending.ToArray() is not [_, ..] all)
        {
            return null;
        }

        var (stream, (_, error)) = all.MinBy(static one => one.Value.Order);
        var outcome = error is null ? "has not been answered" : $"fails: {error.TrimEnd('.')}";
        return (stream, $"Its registration for that stream in the storage of subscriptions {outcome}");
    }
}
