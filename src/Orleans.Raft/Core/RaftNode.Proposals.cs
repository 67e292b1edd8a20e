using System;
using System.Collections.Generic;

namespace Orleans.Raft.Core;

/// <content>Proposals: where they go, when they are refused, and how a leader appends them (Raft §5.3, §8).</content>
public sealed partial class RaftNode
{
    private StepResult OnForwardedProposal(Message message)
    {
        if (message.Entries.Count == 0)
        {
            return Refuse(RefusalReason.MalformedMessage);
        }

        var result = ProposeEntries(message.Entries, message.From);
        return result.Status is ProposeStatus.Refused ? Refuse(result.Reason) : Accept();
    }

    // Raft §8: clients may send to any replica. A candidate can't forward a proposal; it refuses at once, so that the
    // caller looks for the next leader instead of waiting. Etcd returns ErrProposalDropped for all reasons alike; here
    // the reason is returned.
    private ProposeResult ProposeEntries(IReadOnlyList<Entry> entries, ReplicaId from) =>
        Role switch
        {
            RaftRole.Leader => AppendProposals(entries),
            RaftRole.Follower => ForwardProposals(entries, from),
            RaftRole.Candidate or RaftRole.PreCandidate => ProposeResult.Refused(
                RefusalReason.ElectionInProgress,
                Leader
            ),
        };

    /// <summary>
    /// Forwards proposals to the leader. There is no reply: the message may be lost, or the leader may refuse it. A
    /// host that needs the outcome turns forwarding off and sends to the leader itself. Replication does so, because it
    /// must tell failed commands from those with an unknown outcome.
    /// </summary>
    private ProposeResult ForwardProposals(IReadOnlyList<Entry> entries, ReplicaId from)
    {
        if (Leader.IsNone)
        {
            return ProposeResult.Refused(RefusalReason.NoLeader, Leader);
        }

        if (_config.DisableProposalForwarding)
        {
            return ProposeResult.Refused(RefusalReason.ForwardingDisabled, Leader);
        }

        Invariant.Holds(Leader != Id, $"a follower would send itself what was proposed: {this}");
        // The message keeps its original sender and has no term: a proposal is meant for the replica that leads when it
        // arrives, in any term.
        var message = NewMessage(MessageType.MsgProp, Leader);
        message.From = from;
        message.OwnEntries().AddRange(entries);
        Send(message);
        return new ProposeResult(ProposeStatus.Forwarded, default, RefusalReason.None, Leader);
    }

    /// <summary>
    /// Appends all entries or none, at consecutive indexes in the leader's term. The leader sends and writes them in
    /// parallel (thesis §10.2.1). They are committed only once a quorum has them on disk.
    /// </summary>
    private ProposeResult AppendProposals(IReadOnlyList<Entry> entries)
    {
        if (_tracker.Find(Id) is null)
        {
            // This leader was removed and leads only until another is elected; entries that it accepted now might be
            // lost with it.
            return ProposeResult.Refused(RefusalReason.NotMember, Leader);
        }

        if (!_transferee.IsNone)
        {
            // The target has, or is about to have, the whole log (thesis §3.10). With one more entry, the target could
            // lose to a replica that has that entry.
            return ProposeResult.Refused(RefusalReason.TransferInProgress, Leader);
        }

        // Checks before appending anything: a refused proposal must have no effect, or the caller could not safely
        // retry.
        var replaced = RefusalReason.None;
        var first = _log.LastIndex + 1;
        var conf = _pendingConfIndex;
        for (var i = 0; i < entries.Count; i++)
        {
            if (entries[i].Type is EntryType.EntryNormal)
            {
                continue;
            }

            // One change at a time: each is checked against all earlier changes, including those in the same proposal.
            var problem = JudgeConfChange(entries[i]);
            if (problem is RefusalReason.None)
            {
                _pendingConfIndex = first + i;
            }
            else if (_config.RefuseConfChanges || problem is RefusalReason.ConfChangeMalformed)
            {
                _pendingConfIndex = conf;
                return ProposeResult.Refused(problem, Leader);
            }
            else
            {
                // As in etcd, an empty entry takes the change's place, so later entries keep the indexes that the
                // caller expects. The list belongs to the caller, so it is copied.
                replaced = problem;
                entries = WithoutConfChange(entries, i);
            }
        }

        if (!TryReserveUncommitted(entries))
        {
            // Nothing was appended, so nothing is pending.
            _pendingConfIndex = conf;
            return ProposeResult.Refused(RefusalReason.UncommittedLimit, Leader);
        }

        AppendOwn(entries, first);
        var status = replaced is RefusalReason.None ? ProposeStatus.Accepted : ProposeStatus.Replaced;
        return new ProposeResult(status, new EntryId(Term, first), replaced, Leader);
    }

    private void AppendOwn(IReadOnlyList<Entry> entries, long first)
    {
        // The leader assigns term and index here, and ignores the values that the proposer set.
        for (var i = 0; i < entries.Count; i++)
        {
            _log.Append(new Entry(Term, first + i, entries[i].Type, entries[i].Data));
        }

        Invariant.Holds(
            _log.LastIndex == first + entries.Count - 1,
            $"{entries.Count} entries from {first} on end at {_log.LastIndex}"
        );
        Invariant.Holds(
            _pendingConfIndex <= _log.LastIndex,
            $"a change at {_pendingConfIndex} is waited for, which is not in the log: {_log}"
        );
        AcknowledgeOwn();
        BroadcastAppend();
    }

    private static Entry[] WithoutConfChange(IReadOnlyList<Entry> entries, int position)
    {
        Entry[] copy = [.. entries];
        copy[position] = new Entry(0, 0, EntryType.EntryNormal, default);
        return copy;
    }

    // Appends an entry that the leader creates itself. Bypasses the checks for proposals, which must not refuse the
    // first entry of a term.
    private void AppendOwn(Entry entry)
    {
        Invariant.Holds(Role is RaftRole.Leader, $"only a leader writes entries of its own: {this}");
        Invariant.Holds(entry.Data.IsEmpty, $"what has a payload must be reserved first: {entry}");
        _log.Append(new Entry(Term, _log.LastIndex + 1, entry.Type, entry.Data));
        AcknowledgeOwn();
    }

    /// <summary>
    /// Like a follower, the leader acknowledges its entries only when they are durable, by a message to itself that
    /// waits for the disk. If it counted them at once, a power cut could take committed entries from a member of the
    /// quorum. (Thesis §10.2.1: the commit need not wait for the leader's disk if enough followers have the entries.)
    /// </summary>
    private void AcknowledgeOwn()
    {
        _isOwnAckDue = _config.CoalesceAppends;
        if (!_isOwnAckDue)
        {
            Post(MessageType.MsgAppResp, Id, 0, _log.LastIndex);
        }
    }

    // Limits the memory that a leader without a quorum fills with entries (etcd: MaxUncommittedEntriesSize). Counts
    // payload bytes, which are what grows, and releases them when entries are applied, since the entries are needed in
    // memory until then.
    private bool TryReserveUncommitted(IReadOnlyList<Entry> entries)
    {
        var size = 0L;
        for (var i = 0; i < entries.Count; i++)
        {
            size += entries[i].Data.Length;
        }

        // What has no payload is never refused, and a single proposal may exceed the limit when nothing else is
        // outstanding.
        if (size > 0 && _uncommittedSize > 0 && size > _config.MaxUncommittedSize - _uncommittedSize)
        {
            return false;
        }

        _uncommittedSize += size;
        Invariant.Holds(_uncommittedSize >= 0, $"{size} bytes more make {_uncommittedSize} uncommitted");
        return true;
    }
}
