using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// Attaches events to a provider's writes and clears. It runs the calls for a state that has an outbox, so that the
/// activation's <see cref="StagedEvents"/> see each of them begin and end.
/// </summary>
internal sealed class OutboxAttachments(ProviderOutbox outbox, GroupRouter router) : IAttachmentSource
{
    private ProviderOutbox Outbox => outbox;

    /// <summary>The outbox of a grain storage; null if events can't commit with its states.</summary>
    public static ProviderOutbox? OutboxOf(IGrainStorage? storage) =>
        storage is IHasSeams { Seams.Attachments: OutboxAttachments attachments } ? attachments.Outbox : null;

    /// <inheritdoc/>
    public Task? TryReadAsync<T>(
        IStateOperations provider,
        RaftStateId id,
        IGrainState<T> state,
        CancellationToken cancellationToken
    ) =>
        outbox.Find(id.GrainId, id.StateName) is { } staged
            ? ReadAsync(provider, id, state, staged, cancellationToken)
            : null;

    /// <inheritdoc/>
    public Task? TryStoreAsync<T>(
        IStateOperations provider,
        RaftStateId id,
        IGrainState<T> state,
        bool isClear,
        CancellationToken cancellationToken
    ) =>
        outbox.Find(id.GrainId, id.StateName) is { } staged
            ? StoreAsync(provider, id, state, staged, isClear, cancellationToken)
            : null;

    /// <inheritdoc/>
    public IAttachment? Begin(RaftStateId id) => outbox.BeginWrite(id.GrainId, id.StateName, taken: null);

    private static async Task ReadAsync<T>(
        IStateOperations provider,
        RaftStateId id,
        IGrainState<T> state,
        StagedEvents staged,
        CancellationToken cancellationToken
    )
    {
        // A grain's class need not show the kind of its state.
        if (DeclaredStates.KindOfStored(typeof(T)) is not StateKind.Persistent and var kind)
        {
            throw ProviderOutbox.Unsupported(kind, id.GrainId.Type, id.StateName);
        }

        staged.OnReading(true);
        try
        {
            await provider.ReadAsync(id, state, staged, cancellationToken);
        }
        finally
        {
            staged.OnReading(false);
        }
    }

    // The events are taken before anything can fail, so that every failure tells them whose they are.
    private async Task StoreAsync<T>(
        IStateOperations provider,
        RaftStateId id,
        IGrainState<T> state,
        StagedEvents staged,
        bool isClear,
        CancellationToken cancellationToken
    )
    {
        var isOwn = PendingOutboxCommits.IsOwn(cancellationToken);
        if (staged.Take(isClear, isOwn) is not { } taken)
        {
            return;
        }

        try
        {
            await (router.RejectEarly(id.GrainId, id.StateName, isRead: false) ?? Task.CompletedTask);
            var events = outbox.BeginWrite(id.GrainId, id.StateName, taken);
            var token = isOwn ? CancellationToken.None : cancellationToken;
            await (
                taken.IsClear
                    ? provider.ClearAsync(id, state, events, token)
                    : provider.WriteAsync(id, state, events, token)
            );
        }
        catch (Exception exception)
        {
            staged.OnFailed(taken, exception);
            throw;
        }

        staged.OnStored(taken);
    }
}
