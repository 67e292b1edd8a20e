using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// How far one agent has got with each subscription. The stored checkpoint has only the slowest subscriber of each stream.
/// The agent changes this on its scheduler, and any thread may read it. It serves only for display.
/// </summary>
internal sealed class SubscriberPositions
{
    // No larger than the agent's own table of subscriptions.
    private readonly ConcurrentDictionary<(StreamId Stream, Guid Subscription), long> _next = new();

    /// <summary>A subscriber needs no entry before this number.</summary>
    public void Set(StreamId stream, Guid subscription, long next) => _next[(stream, subscription)] = next;

    /// <summary>That number; null if the agent has delivered nothing to the subscriber.</summary>
    public long? Find(StreamId stream, Guid subscription) =>
        _next.TryGetValue((stream, subscription), out var next) ? next : null;

    /// <summary>The agent no longer has a subscription.</summary>
    public void Remove(StreamId stream, Guid subscription) => _next.TryRemove((stream, subscription), out _);
}
