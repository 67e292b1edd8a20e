using Orleans.Streams;

namespace Orleans.Raft;

/// <summary>An event and its stream, for a write or clear of an <see cref="IRaftOutbox"/> that has several events.</summary>
/// <example>
/// <code>
/// using Orleans.Raft;
/// using Orleans.Streams;
///
/// static Task PlaceAsync(IRaftOutbox outbox, IAsyncStream&lt;int&gt; orders, IAsyncStream&lt;string&gt; mails) =>
///     outbox.WriteAsync([RaftOutboxEvent.Create(orders, 42), RaftOutboxEvent.Create(mails, "Thank you.")]);
/// </code>
/// </example>
public sealed class RaftOutboxEvent
{
    private RaftOutboxEvent(string providerName, StreamId streamId, object? item)
    {
        ProviderName = providerName;
        StreamId = streamId;
        Item = item;
    }

    /// <summary>The name of the stream's provider.</summary>
    public string ProviderName { get; }

    /// <summary>The stream.</summary>
    public StreamId StreamId { get; }

    /// <summary>The event.</summary>
    public object? Item { get; }

    /// <summary>Pairs an event with its stream. Nothing is serialized or sent yet.</summary>
    /// <typeparam name="T">The type of the stream's events.</typeparam>
    /// <param name="stream">A stream of a provider that <c>AddRaftStreams</c> has added.</param>
    /// <param name="item">The event.</param>
    /// <exception cref="ArgumentNullException">The stream is null.</exception>
    public static RaftOutboxEvent Create<T>(IAsyncStream<T> stream, T item)
    {
        ArgumentNullException.ThrowIfNull(stream);
        return new RaftOutboxEvent(stream.ProviderName, stream.StreamId, item);
    }
}
