using System.Buffers.Binary;
using Google.Protobuf;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Purges the records of cleared states from one group (docs/safety/states.md#purges).</summary>
/// <remarks>
/// <para>
/// A clear leaves a <b>tombstone</b>, which rejects a first write that arrives late. A <b>pass</b> begins with a
/// <b>cutoff</b> in the log, waits for the retention, and then deletes the tombstones from before the cutoff, a page with
/// each command. A group's first pass reads all its records. From then on each clear also leaves a <b>purge row</b>, so
/// later passes read only those. Passes and purge rows stay behind in a split, and the new group begins with a first pass.
/// </para>
/// <para>
/// A <b>fence</b> takes the place of the purged tombstones of one grain type and state name. It is a number that each
/// pass replaces. A command for a state without a record must name it, and is otherwise refused and told the number. A
/// caller that still waits sends its command again, and a command that was given up is never applied. So the clock
/// decides only when tombstones are purged, and not whether that is safe.
/// </para>
/// </remarks>
internal sealed class Tombstones(StoredGroupConstants storedConstants, IRowLayout layout)
    : IMessageHandler,
        IWriteCheck,
        IWriteEffect
{
    private const byte Tag = StoredTags.StateMessageTags.Purge;
    private const byte Records = StoredTags.StateRows.Record;
    private const byte StatePrefix = StoredTags.StateRows.PurgeState;
    private const int ScannedBytes = 1 << 20;
    private const int KeyBytes = 32 << 10;
    private const int MaxKnownFences = 256;

    private static readonly byte[] PassKey = [StoredTags.StateRows.PurgePass];

    // As of the commands so far. They are first read when the group owns slots, so no page of a split changes them.
    private readonly Dictionary<(long Generation, ulong Kind), ulong> _fences = [];

    // Likewise whether the group has begun a pass, which each clear asks. A pass is only ever replaced by the next.
    private (long Generation, bool? Exists) _pass;

    public static RowKind[] RowKinds { get; } = [RowKind.Shared(StoredTags.StateRows.PurgeFence)];

    /// <summary>Backups have no tombstones.</summary>
    public bool AffectsBackups => false;

    private static int PageKeys => Platform.Current.Limit(512);

    public static byte[] Encode(IMessage message) => PrefixedMessages.Encode(Tag, message);

    public static PurgeStep DecodeStep(ReadOnlyMemory<byte> command) => Decode(PurgeStep.Parser, command);

    /// <summary>Whether a step is of a first pass, whose tombstones may lack purge rows.</summary>
    public static bool IsOfFirstPass(PurgeStep step) => step.Pass?.Cursor is [Records, ..];

    /// <summary>A command for a state without a record must name the fence.</summary>
    public WriteRefusal? Check(in StateWrite write)
    {
        if (write.HasRecord)
        {
            return null;
        }

        var fence = FenceOf(write.Rows, write.Command.Key.Span);
        return fence != write.Command.Fence ? new(GrainResult.Fenced, fence) : null;
    }

    public void Commit(ref StateWrite write)
    {
        if (write.Command.Kind is not GrainCommandKind.Write && write.LeavesRecord)
        {
            OnCleared(write.Rows, write.Command.Key.Span, write.Position.Index);
        }
    }

    /// <summary>The command that is due; empty if there is none.</summary>
    public byte[] Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        rows.AtOneMoment(now => FindStep(now, storedConstants.Of(now), query));

    /// <summary>Applies a step, unless it is late or repeated. The answer is empty once a new pass has begun.</summary>
    public byte[] Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        var constants = storedConstants.Of(rows);
        var step = Decode(PurgeStep.Parser, command);
        var gate = MoveGate.Decode(rows.Get([StoredTags.StateRows.MoveGate]));
        var pass = PassOf(rows.Get(PassKey), gate);
        if (!MayPurge(constants, gate) || !Equals(pass, step.Pass))
        {
            return [Tag];
        }

        foreach (var key in step.Keys)
        {
            Purge(rows, constants, pass?.Cutoff ?? 0, key.Span);
        }

        var next =
            pass is not null && !step.Next.IsEmpty
                ? new PurgePass(pass) { Cursor = step.Next }
                : new PurgePass
                {
                    Cutoff = position.Index,
                    CutoffTime = step.Now,
                    Cursor = ByteString.CopyFrom(pass is null ? Records : StatePrefix),
                    MoveEpoch = gate.Epoch,
                };
        rows.Put(PassKey, next.ToByteArray());
        _pass = (rows.Generation, true);
        return step.Next.IsEmpty ? [] : [Tag];
    }

    // Lets the next pass find a new tombstone.
    private void OnCleared(IScannedRows rows, ReadOnlySpan<byte> key, long index)
    {
        if (_pass.Exists is null || _pass.Generation != rows.Generation)
        {
            _pass = (rows.Generation, rows.Get(PassKey) is not null);
        }

        if (_pass.Exists is true)
        {
            rows.Put([StatePrefix, .. key], BytesOf((ulong)index));
        }
    }

    private static byte[] FindStep(IStateReader rows, GroupConstants constants, ReadOnlyMemory<byte> bytes)
    {
        var query = Decode(PurgeQuery.Parser, bytes);
        var gate = MoveGate.Decode(rows.Get([StoredTags.StateRows.MoveGate]));
        var pass = PassOf(rows.Get(PassKey), gate);
        if (!MayPurge(constants, gate) || (pass is not null && Math.Abs(query.Now - pass.CutoffTime) < query.Retention))
        {
            return [];
        }

        var from = pass?.Cursor.ToByteArray() ?? [Records];
        var step = new PurgeStep { Pass = pass, Now = query.Now };
        var scanned = 0L;
        var taken = 0;
        foreach (var row in rows.Scan(from, new[] { (byte)(from[0] + 1) }))
        {
            if (step.Keys.Count >= PageKeys || scanned >= ScannedBytes || taken >= KeyBytes)
            {
                step.Next = ByteString.CopyFrom(row.Key);
                break;
            }

            scanned += row.Key.Length + row.Value.Length;
            if (from[0] == StatePrefix ? (long)NumberOf(row.Value) < pass!.Cutoff : !RecordRow.Decode(row.Value).Exists)
            {
                step.Keys.Add(ByteString.CopyFrom(row.Key.AsSpan(1)));
                taken += row.Key.Length;
            }
        }

        // A group that is known to have no tombstones keeps sleeping.
        var hasNone = pass is null
            ? step is { Keys.Count: 0, Next.IsEmpty: true }
            : from is [StatePrefix] && scanned == 0;
        return hasNone ? [] : Encode(pass is null ? new PurgeStep { Now = query.Now } : step);
    }

    // 0 if none was ever purged.
    private ulong FenceOf(IScannedRows rows, ReadOnlySpan<byte> key)
    {
        var kind = RecordKey.KindOf(key);
        if (!_fences.TryGetValue((rows.Generation, kind), out var fence))
        {
            if (_fences.Count == MaxKnownFences)
            {
                _fences.Clear();
            }

            _fences[(rows.Generation, kind)] = fence = rows.Get(FenceKeyOf(kind)) is { } row ? NumberOf(row) : 0;
        }

        return fence;
    }

    // During a move, and among kept copies, a tombstone says that the other storage's version must not be used.
    private static bool MayPurge(GroupConstants constants, MoveGate gate) =>
        !constants.Slots.IsEmpty && gate.Stage is MoveStage.Open;

    // A move copies tombstones without purge rows, so a first pass follows it.
    private static PurgePass? PassOf(byte[]? row, MoveGate gate)
    {
        var pass = row is null ? null : PurgePass.Parser.ParseFrom(row);
        return pass?.MoveEpoch == gate.Epoch ? pass : null;
    }

    private static byte[] FenceKeyOf(ulong kind) => [StoredTags.StateRows.PurgeFence, .. BytesOf(kind)];

    private static ulong NumberOf(byte[] bytes) => BinaryPrimitives.ReadUInt64LittleEndian(bytes);

    private static byte[] BytesOf(ulong number)
    {
        var bytes = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, number);
        return bytes;
    }

    private static T Decode<T>(MessageParser<T> parser, ReadOnlyMemory<byte> bytes)
        where T : class, IMessage<T> =>
        PrefixedMessages.TryRead(Tag, parser, bytes)
        ?? throw new NotSupportedException("A purge of cleared states is of a later release. Upgrade this silo.");

    private void Purge(IScannedRows rows, GroupConstants constants, long cutoff, ReadOnlySpan<byte> key)
    {
        var rowKey = RecordRow.KeyOf(key);
        var slot = layout.SlotOf(rowKey);
        if (
            slot >= 0
            && constants.Owns((ushort)slot)
            && rows.Get(rowKey) is { } row
            && RecordRow.Decode(row) is { Exists: false } record
        )
        {
            // A record of another incarnation came with a split, and so before any cutoff of this group.
            if (record.Version.Incarnation == constants.Incarnation && record.Version.Index >= cutoff)
            {
                OnCleared(rows, key, record.Version.Index);
                return;
            }

            rows.Delete(rowKey, row.Length);
            var fence = constants.Incarnation ^ (ulong)cutoff;
            if (FenceOf(rows, key) != fence)
            {
                rows.Put(FenceKeyOf(RecordKey.KindOf(key)), BytesOf(fence));
                _fences.Clear();
            }
        }

        rows.Delete([StatePrefix, .. key], sizeof(ulong));
    }
}
