using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>The messages of Orleans' protocol that a state receives. None of them arrives twice.</summary>
internal interface IParticipant
{
    /// <summary>From the agent: the transaction has failed before its commit began.</summary>
    void Abort(Guid id);

    /// <summary>From the agent: the transaction has changed no state.</summary>
    Task<TransactionalStatus> CommitReadOnlyAsync(Guid id, AccessCounter accesses, DateTime at);

    /// <summary>From the agent, to all participants but the manager.</summary>
    Task PrepareAsync(Guid id, AccessCounter accesses, DateTime at, ParticipantId manager);

    /// <summary>From the agent, to the manager.</summary>
    Task<TransactionalStatus> ManageAsync(
        Guid id,
        AccessCounter accesses,
        DateTime at,
        List<ParticipantId> writers,
        int participants
    );

    /// <summary>From a participant to the manager. Without a refusal, it votes for the commit.</summary>
    void CountVote(Guid id, ParticipantId voter, Refusal? refusal);

    /// <summary>From a participant that has only read, to the manager. It may repeat this.</summary>
    void Enlist(Guid id, DateTime at, ParticipantId reader);

    /// <summary>From the manager, to a reader that has enlisted: it may check its read now, and vote.</summary>
    Task CheckReadAsync(Guid id, DateTime at, ParticipantId manager);

    /// <summary>From a participant that lacks the outcome, to the manager.</summary>
    Task AnswerAsync(Guid id, DateTime at, ParticipantId asking);

    /// <summary>From the manager: it has committed. The manager forgets that when all have returned.</summary>
    Task ConfirmAsync(Guid id);

    /// <summary>From the manager: it has aborted.</summary>
    Task CancelAsync(Guid id);

    /// <summary>From the <see cref="WaitGraph"/>: it must abort if it still waits here for that holder.</summary>
    void EndWait(Guid id, Guid holder);

    /// <inheritdoc cref="States.ITransactionSettler.SettleAsync" path="/*[not(self::param)]"/>
    Task SettleAsync();
}

/// <summary>The messages that a participant sends. Any of them may be lost.</summary>
internal interface ITransactionPeers
{
    void Vote(ParticipantId manager, Guid id, DateTime at, Refusal? refusal);

    void Enlist(ParticipantId manager, Guid id, DateTime at);

    void CheckRead(ParticipantId reader, Guid id, DateTime at);

    void Ask(ParticipantId manager, Guid id, DateTime at);

    void Prepare(ParticipantId participant, Guid id, DateTime at, AccessCounter accesses);

    void Cancel(ParticipantId participant, Guid id, DateTime at, TransactionalStatus status);

    /// <summary>To the <see cref="WaitGraph"/>.</summary>
    void Report(StalledLock stalled);

    /// <summary>Whether the participant has answered that it has stored the commit.</summary>
    Task<bool> TryConfirmAsync(ParticipantId participant, Guid id, DateTime at);
}

/// <summary>Tells our participants from Orleans' own, which may take part in the same transaction.</summary>
internal static class ParticipantRoles
{
    /// <summary>A role that Orleans ignores. Its own participants can't be reminded early without harm.</summary>
    public const ParticipantId.Role Ours = (ParticipantId.Role)0x40;

    /// <summary>Another such role, which those of release 0.7.0 lack: as a manager, it lets readers enlist.</summary>
    public const ParticipantId.Role TakingReaders = (ParticipantId.Role)0x80;

    /// <summary>Only in one transaction's list of participants: others were waiting when it used the state.</summary>
    public const ParticipantId.Role Busy = (ParticipantId.Role)0x100;

    /// <summary>The roles that this release adds to each of its participants.</summary>
    public const ParticipantId.Role Current = Ours | TakingReaders;

    public static bool TakesReaders(this ParticipantId participant) =>
        (participant.SupportedRoles & TakingReaders) != 0;

    public static bool IsBusy(this ParticipantId participant) => (participant.SupportedRoles & Busy) != 0;

    public static bool IsOurs(this ParticipantId participant) => (participant.SupportedRoles & Ours) != 0;
}
