using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Pending events in backups of the whole cluster. Each row is a record of a reserved grain type in its provider's part.
/// The queues are saved at the same moment, so after a restore they know which of the events they have taken.
/// </summary>
internal static class OutboxBackup
{
    private static readonly GrainType Type = GrainType.Create("orleans-raft-outbox");

    /// <summary>Whether a record is a pending event.</summary>
    public static bool IsEvent(RaftStateRecord record) => record.GrainId.Type == Type;

    /// <summary>The pending events in a group's view, in pages that are not empty.</summary>
    public static async IAsyncEnumerable<RaftStateRecord[]> ReadAsync(
        MarkedGroup group,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var query = new OutboxMessage(OutboxMessageKind.Export, Body: group.Mark.ToByteArray());
        while (
            OutboxPage.Decode(group.Id, await group.ReadAsync(query.Encode(), cancellationToken))
                is { Rows.Count: > 0 } page
        )
        {
            yield return [.. page.Rows.Select(RecordOf)];
            query = query with { Key = page.Rows[^1].Key };
        }
    }

    /// <summary>Adds an event to the group that owns its slot, unless it is there.</summary>
    public static async Task<ImportOutcome> RestoreAsync(
        SlotOwners owners,
        RaftStateRecord record,
        CancellationToken cancellationToken
    )
    {
        var command = new OutboxMessage(OutboxMessageKind.Restore, record.GrainId.Key.Value, record.Payload).Encode();
        var (slot, wait) = (OutboxId.Decode(record.GrainId.Key.AsSpan()).Slot, owners.BeginWait());
        for (var lost = 0; ; )
        {
            var group = owners[slot];
            try
            {
                switch (GrainAnswer.Decode(group.Id, await group.ProposeAsync(command, cancellationToken)).Verdict)
                {
                    case GrainVerdict.Written:
                        return ImportOutcome.Written;
                    case GrainVerdict.NotOwned:
                        await owners.FollowAsync(group.Id, slot, wait, cancellationToken);
                        break;
                    case var verdict:
                        throw new RaftException(
                            $"Group {group.Id} answered {verdict} to the restore of a pending event."
                        );
                }
            }
            catch (OutcomeUnknownException) when (++lost < ImportRun.MaxAttempts)
            {
                // The command can be repeated.
            }
        }
    }

    private static RaftStateRecord RecordOf(Row row) =>
        new(GrainId.Create(Type, new IdSpan(row.Key.ToArray())), "", default(SerializerMark), row.Value);
}
