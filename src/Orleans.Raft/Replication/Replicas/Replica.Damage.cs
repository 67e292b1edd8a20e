using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>
/// A replica's part in audits, and what it does once it is known to be damaged (docs/safety/damage.md#audits).
/// <para>
/// A replica whose state differs from that of a majority is in <em>quarantine</em> until it is replaced. Its log and its
/// votes are intact, and the group may need them, so it keeps voting and storing entries. It also keeps applying them,
/// which lets its log be compacted. But nothing that comes from its state leaves it: no answer to a read or a command,
/// and no snapshot.
/// </para>
/// </content>
internal sealed partial class Replica
{
    /// <summary>What a replica in quarantine says of itself.</summary>
    public const string QuarantineReason = "is damaged: its state differs from that of a majority of its group";

    /// <summary>True while it is in quarantine. The only voting replica of a group never is. Read from any thread.</summary>
    public bool IsQuarantined => IsMarkedDamaged && _confState.Voters.Length > 1;

    /// <summary>What it needs from its disk and can't read, if it has faulted for that reason; else null.</summary>
    public string? Loss { get; set; }

    /// <summary>From now on the replica acknowledges no command (<see cref="MissingFiles"/>).</summary>
    public void PostFilesGone(string description) =>
        PostAction(() =>
        {
            _context.MissingFiles ??= new MissingFiles(description);
            WakeUp(isLeaderLost: false);
        });

    private bool IsMarkedDamaged { get; set; }

    // Why it answers no read and takes no command although it runs; null if it does.
    private string? WhyNotServing => _applyBlockedReason ?? (IsQuarantined ? QuarantineReason : null);

    /// <summary>Begins or ends the quarantine; from any thread.</summary>
    public void SetDamaged(bool isDamaged)
    {
        IsMarkedDamaged = isDamaged;
        PostAction(() =>
        {
            if (IsQuarantined && _tasks is { } tasks)
            {
                tasks.Reads.End();
                tasks.Proposals.RefuseAll(RefusalKind.Gone);
                tasks.Sender.EndAll();
            }

            HandOverIfQuarantined();
        });
    }

    /// <summary>
    /// Passes the state as it is now, and the index of its last entry, to <paramref name="take"/>, which runs on the
    /// replica's scheduler. False if the replica is in the middle of a batch.
    /// </summary>
    public Task<bool> TryLookAsync(Action<ReplicaState, long> take) =>
        AskAsync(() =>
        {
            if (_applying is not null || _interrupted is not null)
            {
                return false;
            }

            take(_state, _applied);
            return true;
        });

    /// <inheritdoc cref="ChecksumEntries.Expect"/>
    public void ExpectChecksumEntry(Guid checksumId, Action<ReplicaState, long> take) =>
        ChecksumEntries.Expect(checksumId, take);

    // It may win an election, because the other replica that runs may have a shorter log.
    private void HandOverIfQuarantined()
    {
        if (IsQuarantined)
        {
            _handOver.To(Silo.MayLead, "it is damaged");
        }
    }
}
