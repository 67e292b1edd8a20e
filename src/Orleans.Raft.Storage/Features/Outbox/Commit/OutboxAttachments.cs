using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>Attaches the event of the change feed to a write or clear for which the grain has staged none.</summary>
internal sealed class OutboxAttachments(ProviderOutbox outbox) : IAttachmentSource
{
    private ProviderOutbox Outbox => outbox;

    /// <summary>The outbox of a grain storage; null if events can't commit with its states.</summary>
    public static ProviderOutbox? OutboxOf(IGrainStorage? storage) =>
        (IStateOperations.Of(storage)?.Seams.Attachments as OutboxAttachments)?.Outbox;

    /// <inheritdoc/>
    public IAttachment? Begin(RaftStateId id) => outbox.BeginWrite(id.GrainId, id.StateName, taken: null);
}
