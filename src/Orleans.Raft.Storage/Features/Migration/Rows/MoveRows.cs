using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// A group's part in a move (docs/safety/moves.md#move-authority). Its <b>gate</b> says whether it serves states. Three
/// tables have rows under the keys of states, which splits move with the records: the states that are <b>pending</b>,
/// because the other storage lacks their last change; the version that was <b>mirrored</b> there last; and the states
/// that were copied for a grain and are still <b>unlisted</b>.
/// </summary>
internal sealed class MoveRows(StoredGroupConstants storedConstants, IRowLayout layout, IndexRows indexes)
    : IMessageHandler,
        IStateGate,
        IWriteEffect
{
    public const byte Records = StoredTags.StateRows.Record;
    public const byte Pending = StoredTags.StateRows.MovePending;
    public const byte Mirrored = StoredTags.StateRows.Mirrored;
    public const byte Unlisted = StoredTags.StateRows.MoveUnlisted;

    private const int PageBytes = 4 << 20;
    private const int TwoVersions = 2 * ExpectedVersion.Size;

    private static readonly byte[] GateKey = [StoredTags.StateRows.MoveGate];
    private static readonly byte[] Present = [1];

    // The gate as of the commands so far. It is first read when the group owns slots, so no page of a split changes it.
    private volatile KnownGate? _applied;

    public static RowKind[] RowKinds { get; } =
    [RowKind.Shared(StoredTags.StateRows.MoveGate), new(Pending), new(Mirrored), new(Unlisted)];

    private static int PageRows => Platform.Current.Limit(512);

    public bool IsMoving(IScannedRows rows, ReadOnlySpan<byte> key) =>
        For(GateOf(rows), key).Stage is not MoveStage.Open;

    public bool Admits(in StateWrite write) => !GateOf(write.Rows).Refuses(write.Stored);

    /// <summary>Leaves a state pending that is moving.</summary>
    public void Commit(ref StateWrite write)
    {
        if (write.IsMoving)
        {
            RecordChange(write.Rows, GateOf(write.Rows), write.Command.Key.Span, write.Stored);
        }
    }

    public bool TryFind(GenerationRows rows, ReadOnlyMemory<byte> key, out GrainRecord? record)
    {
        (var gate, record) = Find(rows, key);
        return !gate.Refuses(record);
    }

    public byte[] Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
        Apply(rows, position, storedConstants.Of(rows), MoveMessage.Decode(command)).Encode();

    public byte[] Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        rows.AtOneMoment(now => Query(now, storedConstants.Of(now), MoveMessage.Decode(query))).Encode();

    public QueryScope ReachOf(ReadOnlyMemory<byte> query) =>
        MoveMessage.Decode(query).Kind is MoveMessageKind.Read ? QueryScope.Ranges : QueryScope.Page;

    private static void RecordChange(IScannedRows rows, MoveGate gate, ReadOnlySpan<byte> key, GrainRecord? stored)
    {
        if (!gate.IsWatched)
        {
            rows.Put([Pending, .. key], Present);
        }
        else if (ExpectedVersionOf(rows, key).Kind is ExpectedVersionKind.None)
        {
            rows.Put([Pending, .. key], ExpectedVersion.Of(gate, stored, MirroredOf(rows, key)).Encode());
        }
    }

    private (MoveGate Gate, GrainRecord? Record) Find(GenerationRows rows, ReadOnlyMemory<byte> key)
    {
        var record = RecordRow.Find(rows, RecordRow.KeyOf(key.Span));
        if (_applied is { Gate.Epoch: 0 } known && known.Generation == rows.Generation)
        {
            return (default, record);
        }

        // The record may have been read before a move changed the gate.
        var gate = MoveGate.Decode(rows.Get(GateKey));
        return gate.Epoch == 0 || (gate.Stage is MoveStage.Open && record is not null)
            ? (gate, record)
            : FindAtOneMoment(rows, key);
    }

    private MoveAnswer Apply(
        IScannedRows rows,
        CommandPosition position,
        GroupConstants constants,
        in MoveMessage message
    )
    {
        if (!Enum.IsDefined(message.Kind) || message.Kind is MoveMessageKind.Read or MoveMessageKind.Keys)
        {
            throw new NotSupportedException(
                $"The command at {position} is for a move, and only a later release knows it. Upgrade this silo."
            );
        }

        if (!constants.Owns(message.Slot))
        {
            return MoveAnswer.NotOwned;
        }

        var gate = GateOf(rows);
        var isAllowed = message.Kind switch
        {
            MoveMessageKind.Set => message.Gate.Epoch >= gate.Epoch,
            MoveMessageKind.Sweep => message.Gate == gate,
            MoveMessageKind.SetExpected => gate.FirstEpoch == message.Gate.FirstEpoch
                && MaySetExpected(rows, gate, message.Body),
            MoveMessageKind.Mirrored or MoveMessageKind.MirroredReservation or MoveMessageKind.CountInsert => gate.Stage
                is not (MoveStage.Open or MoveStage.Discarding)
                && IsCurrent(rows, message),
            _ => gate.Stage is MoveStage.Copying && gate.FirstEpoch == message.Gate.FirstEpoch,
        };
        var next = isAllowed ? Change(rows, position, constants, message) : default;
        var result = isAllowed ? GrainResult.Written : GrainResult.Moved;
        return new(result, constants.Slots[^1].Last, GateOf(rows), [next]);
    }

    private MoveAnswer Query(GenerationRows rows, GroupConstants constants, in MoveMessage message)
    {
        if (message.Slot == MoveMessage.AnySlot ? constants.Slots.IsEmpty : !constants.Owns(message.Slot))
        {
            return MoveAnswer.NotOwned;
        }

        var body = message.Body;
        var parts = new List<ReadOnlyMemory<byte>>();
        if (message.Kind is MoveMessageKind.Read)
        {
            foreach (var table in (ReadOnlySpan<byte>)[Records, Pending, Mirrored, Unlisted])
            {
                byte[] key = [table, .. body.Span];
                parts.Add(rows.Get(key) is { } value ? layout.WholeOf(new(key, value), rows.Get) : null);
            }
        }
        else
        {
            var count = 0;
            var bytes = 0L;
            parts.Add(default);
            foreach (var row in rows.Scan(body, EndOfTable(body)))
            {
                if (count++ == PageRows || bytes > PageBytes)
                {
                    parts[0] = row.Key;
                    break;
                }

                bytes += row.Key.Length + row.Value.Length;
                if (IsMoved(constants, row.Key))
                {
                    parts.Add(row.Key.AsMemory(1));
                }
            }
        }

        return new(GrainResult.Read, constants.Slots[^1].Last, MoveGate.Decode(rows.Get(GateKey)), parts);
    }

    private static byte[] EndOfTable(ReadOnlyMemory<byte> key) => [(byte)(key.Span[0] + 1)];

    // The metadata rows of serializers look like states, and take no part in a move.
    private static bool IsState(ReadOnlySpan<byte> key) =>
        RecordKey.TryParse(key, out var grain, out _) && !FamilyMetadata.IsMetadata(grain);

    private static MoveGate For(MoveGate gate, ReadOnlySpan<byte> key) =>
        gate.Stage is MoveStage.Open || IsState(key) ? gate : default;

    private static (MoveGate, GrainRecord?) FindAtOneMoment(GenerationRows rows, ReadOnlyMemory<byte> key) =>
        rows.AtOneMoment(now =>
            (For(MoveGate.Decode(now.Get(GateKey)), key.Span), RecordRow.Find(now, RecordRow.KeyOf(key.Span)))
        );

    private static MirroredVersion MirroredOf(IScannedRows rows, ReadOnlySpan<byte> key) =>
        rows.Get([Mirrored, .. key]) is { } row ? MirroredVersion.Decode(row) : default;

    // A mirror's command counts only if no other mirror has begun or ended an insert of the state since its own reading.
    private static bool IsCurrent(IScannedRows rows, in MoveMessage message)
    {
        var body = message.Kind is MoveMessageKind.MirroredReservation ? message.Body[TwoVersions..] : message.Body;
        var key = body.Span[MirroredVersion.Size..];
        return MirroredOf(rows, key).Inserts == MirroredVersion.Decode(body).Inserts
            && (message.Kind is not MoveMessageKind.CountInsert || rows.Get([Pending, .. key]) is not null);
    }

    private static ExpectedVersion ExpectedVersionOf(IScannedRows rows, ReadOnlySpan<byte> key) =>
        ExpectedVersion.Decode(rows.Get([Pending, .. key]));

    // No state becomes pending behind a closed gate, since the other storage may be taking over.
    private static bool MaySetExpected(IScannedRows rows, MoveGate gate, ReadOnlyMemory<byte> body)
    {
        var pending = ExpectedVersionOf(rows, body.Span[TwoVersions..]);
        var isOpen = gate.Stage is MoveStage.Copying or MoveStage.Mirroring;
        return pending == ExpectedVersion.Decode(body) && (pending.Kind is not ExpectedVersionKind.None || isOpen);
    }

    // After a later reservation the row may change again, so the state stays pending.
    private static void EndReservation(IScannedRows rows, ReadOnlyMemory<byte> body)
    {
        var key = body.Span[(TwoVersions + MirroredVersion.Size)..];
        if (ExpectedVersionOf(rows, key) == ExpectedVersion.Decode(body))
        {
            rows.Put([Pending, .. key], body[ExpectedVersion.Size..TwoVersions].ToArray());
            Acknowledge(rows, body[TwoVersions..]);
        }
        else if (MirroredOf(rows, key).IsInserting)
        {
            CountInsert(rows, key);
        }
    }

    private static void CountInsert(IScannedRows rows, ReadOnlySpan<byte> key)
    {
        var known = MirroredOf(rows, key);
        rows.Put([Mirrored, .. key], (known with { Inserts = known.Inserts + 1 }).Encode());
    }

    private static void Acknowledge(IScannedRows rows, ReadOnlyMemory<byte> body)
    {
        var key = body.Span[MirroredVersion.Size..];
        var written = MirroredVersion.Decode(body);
        if (rows.Get(RecordRow.KeyOf(key)) is { } row && RecordRow.Decode(row).Version == written.Version)
        {
            rows.Put([Mirrored, .. key], written.Encode());
            rows.Delete([Pending, .. key]);
        }

        if (written.IsInserting)
        {
            CountInsert(rows, key);
        }
    }

    private bool IsMoved(GroupConstants constants, byte[] rowKey) =>
        IsState(rowKey.AsSpan(1)) && constants.Owns((ushort)layout.SlotOf(rowKey));

    private MoveGate GateOf(IScannedRows rows)
    {
        if (_applied is not { } known || known.Generation != rows.Generation)
        {
            _applied = known = new(rows.Generation, MoveGate.Decode(rows.Get(GateKey)));
        }

        return known.Gate;
    }

    // Returns the key at which a sweep continues.
    private ReadOnlyMemory<byte> Change(
        IScannedRows rows,
        CommandPosition position,
        GroupConstants constants,
        in MoveMessage message
    )
    {
        switch (message.Kind)
        {
            case MoveMessageKind.Set:
                _applied = new(rows.Generation, message.Gate);
                rows.Put(GateKey, message.Gate.Encode());
                return default;
            case MoveMessageKind.Mirrored:
                Acknowledge(rows, message.Body);
                return default;
            case MoveMessageKind.MirroredReservation:
                EndReservation(rows, message.Body);
                return default;
            case MoveMessageKind.SetExpected:
                rows.Put(
                    [Pending, .. message.Body.Span[TwoVersions..]],
                    message.Body[ExpectedVersion.Size..TwoVersions].ToArray()
                );
                return default;
            case MoveMessageKind.CountInsert:
                CountInsert(rows, message.Body.Span[MirroredVersion.Size..]);
                return default;
            case MoveMessageKind.Sweep:
                var page = rows.Scan(message.Body, EndOfTable(message.Body), PageRows, PageBytes);
                foreach (var row in page.Where(row => IsMoved(constants, row.Key)))
                {
                    Sweep(rows, constants, message.Gate.Stage, row);
                }

                return page.Count == 0 ? default : (byte[])[.. page[^1].Key, 0];
            default:
                if (GrainCommand.TryDecode(message.Body, out var command))
                {
                    Copy(rows, position, constants, command, message.Kind is MoveMessageKind.CopyListed);
                }

                return default;
        }
    }

    private void Copy(
        IScannedRows rows,
        CommandPosition position,
        GroupConstants constants,
        in GrainCommand command,
        bool isListed
    )
    {
        var key = RecordRow.KeyOf(command.Key.Span);
        if (rows.Get(key) is not null)
        {
            if (isListed)
            {
                rows.Delete([Unlisted, .. command.Key.Span]);
            }

            return;
        }

        var version = new RecordVersion(constants.Incarnation, position.Index, position.Offset);
        var exists = command.Kind is GrainCommandKind.Write;
        var record = new GrainRecord(version, command.Operation, exists, command.Checksum, command.Payload)
        {
            IndexKeys = indexes.Apply(rows, constants, command, default),
        };
        rows.Put(key, RecordRow.Encode(record));
        if (exists && !isListed)
        {
            rows.Put([Unlisted, .. command.Key.Span], Present);
        }
    }

    private void Sweep(IScannedRows rows, GroupConstants constants, MoveStage stage, StateRow row)
    {
        var key = row.Key.AsMemory(1);
        switch (stage, row.Key[0])
        {
            case (MoveStage.Mirroring or MoveStage.Copying, Records):
                rows.Put([Pending, .. key.Span], Present);
                break;
            case (MoveStage.Discarding, Records):
                var slot = (ushort)layout.SlotOf(row.Key);
                var delete = new GrainCommand(GrainCommandKind.Delete, slot, 0, default, default, key, 0, default);
                indexes.Apply(rows, constants, delete, RecordRow.Decode(row.Value).IndexKeys);
                BaseRow.Apply(rows, delete, RecordRow.Decode(row.Value));
                rows.Delete(row);
                break;

            // A grain that has been idle since an earlier move may still have this version's ETag.
            case (MoveStage.Open, Mirrored)
                when rows.Get(RecordRow.KeyOf(key.Span)) is not { } record
                    || MoveETags.IsCopy(RecordRow.Decode(record).Operation):
                break;
            case (MoveStage.Open, Pending or Mirrored or Unlisted) or (MoveStage.Discarding, Unlisted):
                rows.Delete(row);
                break;
        }
    }

    private sealed record KnownGate(long Generation, MoveGate Gate);
}
