using Orleans.Serialization;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// An activation's outbox for one state. It turns events into bytes, which the provider finds when it writes.
/// </summary>
/// <param name="provider">The state's provider.</param>
/// <param name="staged">The activation's events for the state.</param>
/// <param name="serializer">For the events.</param>
/// <param name="onInterleavedAdd">Is told of each <see cref="Add"/> in a grain that interleaves.</param>
internal sealed class GrainOutbox(
    ProviderOutbox provider,
    StagedEvents staged,
    Serializer serializer,
    Action onInterleavedAdd
) : IRaftOutbox, IGrainMigrationParticipant
{
    /// <inheritdoc/>
    public int Count => staged.Count;

    private string MigrationKey => $"raft-outbox.{provider.Name}/{staged.StateName}";

    /// <inheritdoc/>
    public Task WriteAsync(IEnumerable<RaftOutboxEvent> events, CancellationToken cancellationToken = default) =>
        CommitAsync(events, isClear: false, cancellationToken);

    /// <inheritdoc/>
    public Task WriteAsync<T>(IAsyncStream<T> stream, T item, CancellationToken cancellationToken = default) =>
        CommitAsync(One(stream, item), isClear: false, cancellationToken);

    /// <inheritdoc/>
    public Task ClearAsync(IEnumerable<RaftOutboxEvent> events, CancellationToken cancellationToken = default) =>
        CommitAsync(events, isClear: true, cancellationToken);

    /// <inheritdoc/>
    public Task ClearAsync<T>(IAsyncStream<T> stream, T item, CancellationToken cancellationToken = default) =>
        CommitAsync(One(stream, item), isClear: true, cancellationToken);

    /// <inheritdoc/>
    public void Add<T>(IAsyncStream<T> stream, T item)
    {
        var one = RaftOutboxEvent.Create(stream, item);
        RequireState();
        var added = Encode(one);
        if (staged.Size + added.Size > provider.Options.MaxStateSize)
        {
            staged.OnTooLarge();
            throw new RaftException(
                $"The event was not added: with the {Count} others for state '{staged.StateName}' it has "
                    + $"{staged.Size + added.Size} bytes, and one write of provider '{provider.Name}' takes up to "
                    + $"{nameof(IOutboxOptions.MaxStateSize)} = {provider.Options.MaxStateSize}. Write the "
                    + "state first, "
                    + "or call ReadStateAsync to discard the events and the changes that are not stored."
            );
        }

        staged.Add(added);
        if (staged.Interleaves)
        {
            onInterleavedAdd();
        }
    }

    /// <inheritdoc/>
    public void Discard() => staged.Discard();

    /// <inheritdoc/>
    public void OnDehydrate(IDehydrationContext dehydrationContext) =>
        dehydrationContext.TryAddValue(MigrationKey, staged.Encode());

    /// <inheritdoc/>
    public void OnRehydrate(IRehydrationContext rehydrationContext)
    {
        // Two parameters may name one state.
        if (!staged.HasState)
        {
            staged.OnMigrated(rehydrationContext.TryGetValue<byte[]>(MigrationKey, out var encoded) ? encoded : null);
        }
    }

    // Lazy, so that a null stream gives up the change like any other mistake in the events.
    private static IEnumerable<RaftOutboxEvent> One<T>(IAsyncStream<T> stream, T item)
    {
        yield return RaftOutboxEvent.Create(stream, item);
    }

    private async Task CommitAsync(
        IEnumerable<RaftOutboxEvent> events,
        bool isClear,
        CancellationToken cancellationToken
    )
    {
        RequireState();
        try
        {
            ArgumentNullException.ThrowIfNull(events);
            cancellationToken.ThrowIfCancellationRequested();
            var state = staged.FindState()
                ?? throw new InvalidOperationException(
                    $"The outbox can't write the state '{staged.StateName}', because that is neither the "
                        + "state of a Grain<TState> "
                        + "nor a [PersistentState] parameter of the same constructor. Make it one of them. "
                        + "Nothing was written."
                );
            await staged.CommitAsync(state, [.. events.Select(Encode)], isClear).WaitAsync(cancellationToken);
        }
        catch (Exception)
        {
            // Also if the state has been read again since the failure: the caller may be about to undo its change in
            // it.
            staged.OnCommitFailed();
            throw;
        }
    }

    private void RequireState()
    {
        if (!staged.HasState)
        {
            throw new InvalidOperationException(
                $"This grain has not loaded a state '{staged.StateName}' from the storage '{provider.Name}', "
                    + "so no write "
                    + "would store the event. Give [RaftOutbox] the same names as [PersistentState], and use "
                    + "the outbox no "
                    + "earlier than in OnActivateAsync."
            );
        }
    }

    private StagedEvent Encode(RaftOutboxEvent one) => provider.Encode(one, serializer);
}
