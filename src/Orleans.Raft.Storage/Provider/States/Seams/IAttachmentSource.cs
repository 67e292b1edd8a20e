namespace Orleans.Raft.Storage.States;

/// <summary>
/// Supplies <b>attachments</b>: data that goes into the same command as a write or clear, and so is stored if and only if
/// that is. An activation can stage attachments for its next write. A <see cref="StorageWrapper"/> then
/// passes them to the provider, because it must see each call begin and end.
/// </summary>
internal interface IAttachmentSource
{
    /// <summary>The attachment of a write or clear for which nothing is staged; null if it has none.</summary>
    IAttachment? Begin(RaftStateId id);
}

/// <summary>What one write or clear has attached.</summary>
internal interface IAttachment
{
    /// <summary>
    /// Whether it has data that the grain has staged. After an unknown outcome, only the state's record can tell whether
    /// that was stored, so the command must leave one.
    /// </summary>
    bool HasStagedData { get; }

    /// <summary>Whether an earlier command with staged data has an unknown outcome.</summary>
    bool FollowsInDoubt { get; }

    /// <summary>Whether the group copies the payload for readers that can't decode it.</summary>
    bool NeedsPlainPayload { get; }

    /// <summary>Whether a clear must leave the state in memory alone, because that has been reset already.</summary>
    bool KeepsMemory { get; }

    /// <summary>Checks that it can go with a command.</summary>
    /// <exception cref="RaftException">It can't.</exception>
    ValueTask PrepareAsync(GrainCommand command, CancellationToken cancellationToken);

    /// <summary>Encodes the command together with the attachment.</summary>
    byte[] Encode(GrainCommand command);

    /// <summary>Throws if the group has refused the command because of the attachment.</summary>
    void ThrowIfRefused(in GrainAnswer answer, RaftGroupId group);

    /// <summary>The command has an unknown outcome.</summary>
    void OnUnknown(OperationId operation);
}

/// <summary>What an activation has staged for one state, as far as a read must know it.</summary>
internal interface IStagedAttachments
{
    /// <inheritdoc cref="IAttachment.FollowsInDoubt"/>
    bool FollowsInDoubt { get; }

    /// <summary>
    /// Whether all changes in memory wait for a write that is queued behind the read. A read that finds the record
    /// unchanged then leaves them alone, as Orleans does with a read that follows a write.
    /// </summary>
    bool IsOnlyWaiting { get; }

    /// <summary>A read may have stored a record again, under an operation of its own.</summary>
    void OnRewritten(OperationId copy, OperationId? original);

    /// <summary>A read is done, and no write in doubt can be applied any more.</summary>
    /// <param name="isReplaced">Whether it has replaced the state in memory.</param>
    void OnRead(bool isReplaced);
}
