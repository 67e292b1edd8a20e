using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

/// <summary>The provider as its features call it: with attachments, and without the wrappers that grains pass.</summary>
internal interface IStateOperations : IGrainStorage
{
    /// <summary>What is attached to it.</summary>
    ProviderSeams Seams { get; }

    /// <summary>The states whose last write or clear has an unknown outcome.</summary>
    InDoubtWrites InDoubt { get; }

    /// <summary>
    /// The provider inside a grain storage. Null for another kind of storage, for an application's decorator, and for a
    /// provider that declares a move, whose states may be elsewhere.
    /// </summary>
    static IStateOperations? Of(IGrainStorage? storage)
    {
        while (storage is StorageWrapper wrapper)
        {
            storage = wrapper.Inner;
        }

        return storage as IStateOperations;
    }

    /// <summary>Reads a state, and returns its record.</summary>
    Task<GrainRecord?> ReadAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        IStagedAttachments? staged,
        CancellationToken cancellationToken
    );

    /// <summary>Writes a state. Without an attachment, it asks the <see cref="IAttachmentSource"/> for one.</summary>
    Task WriteAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        IAttachment? attachment,
        CancellationToken cancellationToken
    );

    /// <summary>Clears a state. Without an attachment, it asks the <see cref="IAttachmentSource"/> for one.</summary>
    Task ClearAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        IAttachment? attachment,
        CancellationToken cancellationToken
    );
}
