using Orleans.Serialization;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// A state whose grain does not write it itself. It keeps events with its changes, until those commit.
/// </summary>
internal interface IEventHolder
{
    /// <inheritdoc cref="IRaftOutbox.Count"/>
    int Count { get; }

    /// <summary>Adds an event to the latest change.</summary>
    /// <exception cref="InvalidOperationException">There is no change that could still take it.</exception>
    void Add(StagedEvent added);

    /// <summary>Drops the events that can still be dropped.</summary>
    void Discard();

    /// <summary>Adds events to a change or a clear, and waits as far as the kind of state allows.</summary>
    Task CommitAsync(StagedEvent[] events, bool isClear);
}

/// <summary>The outbox of a transactional or event-sourced state (docs/safety/events.md#outbox-kinds).</summary>
internal sealed class HeldOutbox(
    IGrainContext activation,
    ProviderOutbox provider,
    string stateName,
    Serializer serializer
) : IRaftOutbox
{
    /// <inheritdoc/>
    public int Count => Holder.Count;

    private IEventHolder Holder =>
        field ??= activation.GetComponent<Holders>()?.GetValueOrDefault((provider.Name, stateName))
            ?? throw new InvalidOperationException(
                $"This grain has not loaded a state '{stateName}' from the storage '{provider.Name}', so nothing would "
                    + "store the event. Give [RaftOutbox] the names of the state, and use the outbox no "
                    + "earlier than in "
                    + "OnActivateAsync."
            );

    /// <summary>Lets an outbox find a state.</summary>
    public static void Offer(IGrainContext activation, string provider, string stateName, IEventHolder state)
    {
        var all = activation.GetComponent<Holders>() ?? [];
        all[(provider, stateName)] = state;
        activation.SetComponent(all);
    }

    /// <inheritdoc/>
    public Task WriteAsync(IEnumerable<RaftOutboxEvent> events, CancellationToken cancellationToken = default) =>
        CommitAsync(events, isClear: false, cancellationToken);

    /// <inheritdoc/>
    public Task ClearAsync(IEnumerable<RaftOutboxEvent> events, CancellationToken cancellationToken = default) =>
        CommitAsync(events, isClear: true, cancellationToken);

    /// <inheritdoc/>
    public void Add<T>(IAsyncStream<T> stream, T item) =>
        Holder.Add(provider.Encode(RaftOutboxEvent.Create(stream, item), serializer));

    /// <inheritdoc/>
    public void Discard() => Holder.Discard();

    private async Task CommitAsync(
        IEnumerable<RaftOutboxEvent> events,
        bool isClear,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(events);
        await Holder
            .CommitAsync([.. events.Select(one => provider.Encode(one, serializer))], isClear)
            .WaitAsync(cancellationToken);
    }

    private sealed class Holders : Dictionary<(string Provider, string State), IEventHolder>;
}
