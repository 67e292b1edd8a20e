using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Outbox;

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
    public static IAsyncEnumerable<RaftStateRecord[]> ReadAsync(
        BarrierView group,
        CancellationToken cancellationToken
    ) => ViewReader.ReadAsync(group, new Format(), cancellationToken).Where(static events => events.Length > 0);

    /// <summary>Adds an event to the group that owns its slot, unless it is there.</summary>
    public static async Task<ImportOutcome> RestoreAsync(
        SlotOwners owners,
        RaftStateRecord record,
        CancellationToken cancellationToken
    )
    {
        var command = new OutboxMessage(OutboxMessageKind.Restore, record.GrainId.Key.Value, record.Payload).Encode();
        var slot = OutboxId.Decode(record.GrainId.Key.AsSpan()).Slot;
        var wait = owners.BeginWait();
        for (var lost = 0; ; )
        {
            var group = owners[slot];
            try
            {
                switch (GrainAnswer.Decode(group.Id, await group.ProposeAsync(command, cancellationToken)).Result)
                {
                    case GrainResult.Written:
                        return ImportOutcome.Written;
                    case GrainResult.NotOwned:
                        await owners.FollowAsync(group.Id, slot, wait, cancellationToken);
                        break;
                    case var result:
                        throw new RaftException(
                            $"Group {group.Id} answered {result} to the restore of a pending event."
                        );
                }
            }
            catch (OutcomeUnknownException) when (++lost < ImportRun.MaxAttempts)
            {
                // The command can be repeated.
            }
        }
    }

    /// <summary>The record of an event's row.</summary>
    public static RaftStateRecord RecordOf(Row row) =>
        new(GrainId.Create(Type, new IdSpan(row.Key.ToArray())), "", default(SerializerId), row.Value);

    private sealed class Format : IViewFormat<RaftStateRecord[]>
    {
        public byte[] EncodeQuery(Guid view, ReadOnlyMemory<byte> after) =>
            new OutboxMessage(OutboxMessageKind.Export, after, view.ToByteArray()).Encode();

        public ViewPage<RaftStateRecord[]> DecodePage(RaftGroupId group, ReadOnlyMemory<byte> answer) =>
            OutboxPage.Decode(group, answer) is { Rows: [.., var last] rows }
                ? new([.. rows.Select(RecordOf)], last.Key, IsLast: false)
                : new([], default, IsLast: true);
    }
}
