using Google.Protobuf;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Lets a group tell which of its rows have changed since a backup, so that an increment need not read the others
/// (docs/safety/backups.md#increments).
/// </summary>
/// <remarks>
/// <para>
/// A command that changes a row also writes a <b>change record</b>: a row whose key is the current <b>era</b> and the
/// changed row's key. A row that changes often therefore has one change record in each era. Eras are numbered alike
/// in all groups, and the silo that takes a backup raises the number just before its barrier entry. The next increment
/// reads the change records from that era on. Afterwards the earlier eras are no longer <b>kept</b>, and their
/// change records are deleted.
/// </para>
/// <para>
/// Change records are replicated state, so they outlast elections, restarts and snapshots, and move in splits. A group that
/// has never been asked to record changes has none of these rows.
/// </para>
/// </remarks>
/// <param name="machine">The family's own state machine, which gets all other commands.</param>
internal sealed class ChangeRecords(ISlotMachine machine)
{
    // Bounds the time for which one command keeps the replica busy.
    private static int SweptChangeRecords => Platform.Current.Limit(2048);

    // The eras as of the commands so far. Queries read them from the rows.
    private (long Generation, ChangeEras? Eras) _applied;

    /// <inheritdoc cref="IStoredStateMachine.Apply"/>
    public ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        var eras = ErasOf(rows);
        if (!ChangeCodec.IsMessage(command))
        {
            var isRecorded = eras.IsRecording && machine.AffectsBackups(command);
            return machine.Apply(
                isRecorded ? new RecordingRows(rows, machine.Layout, eras.Era) : rows,
                position,
                command
            );
        }

        if (ChangeCodec.TryRead(ChangeCommand.Parser, command) is not { Eras: not null } decoded)
        {
            throw new NotSupportedException(
                $"The command at {position} is for increments, and only a later release knows it. Upgrade this silo."
            );
        }

        // The target of a split gets these rows from its source, until it owns its slots.
        var constants = machine.StoredConstants.Of(rows);
        if (constants.Slots.IsEmpty)
        {
            return ChangeCodec.Encode(new ChangeAnswer { Eras = ChangeEras.Never });
        }

        _applied.Eras = eras = eras.RaisedTo(decoded.Eras);
        rows.Put(ChangeKeys.Eras, eras.ToByteArray());
        var hasMore = decoded.Sweeps && Sweep(rows, constants, ChangeKeys.ChangeRecordOf(eras.Kept, []));
        return ChangeCodec.Encode(new ChangeAnswer { Eras = eras, HasStaleChangeRecords = hasMore });
    }

    /// <summary>Call it when something else may have written the eras, as a page of a split does.</summary>
    public void Reload() => _applied = default;

    /// <summary>Answers a <see cref="ChangeQuery"/>.</summary>
    public ChangeAnswer Query(GenerationRows rows, ReadOnlyMemory<byte> bytes)
    {
        var query = ChangeCodec.TryRead(ChangeQuery.Parser, bytes)
            ?? throw new NotSupportedException("A query for changes can't be read. Do all silos run the same release?");
        if (query.View.IsEmpty)
        {
            return rows.AtOneMoment(now => StatusOf(now, query.Since));
        }

        var view = rows.Views.Find(query.View.ToIdentity());
        var answer = new ChangeAnswer { Eras = Decode(view.Get(ChangeKeys.Eras)) };
        if (query.PageBytes > 0 && answer.Eras.Cover(query.Since))
        {
            var constants = machine.StoredConstants.Of(view);
            answer.Page = ChangePages.Read(view, query, answer.Eras.Era, machine.Layout, key => Owns(constants, key));
        }

        return answer;
    }

    private static ChangeEras Decode(byte[]? row) => row is null ? ChangeEras.Never : ChangeEras.Parser.ParseFrom(row);

    private ChangeAnswer StatusOf(GenerationRows rows, uint needed)
    {
        if (machine.StoredConstants.Of(rows).Slots.IsEmpty)
        {
            return new() { Eras = ChangeEras.Never };
        }

        var eras = Decode(rows.Get(ChangeKeys.Eras));
        var from = rows.Get(ChangeKeys.Swept) ?? ChangeKeys.ChangeRecordOf(0, []);
        var end = ChangeKeys.ChangeRecordOf(Math.Max(needed, eras.Kept), []);
        return new()
        {
            Eras = eras,
            HasStaleChangeRecords = from.AsSpan().SequenceCompareTo(end) < 0 && rows.Scan(from, end).Any(),
        };
    }

    // A sweep continues where the last one has ended, since stepping over deleted rows takes as long as reading them.
    // Returns whether more may be left.
    private bool Sweep(IScannedRows rows, GroupConstants constants, byte[] end)
    {
        var from = rows.Get(ChangeKeys.Swept) ?? ChangeKeys.ChangeRecordOf(0, []);
        var changeRecords =
            from.AsSpan().SequenceCompareTo(end) < 0 ? rows.Scan(from, end, SweptChangeRecords, long.MaxValue) : [];

        // The change records of slots that the group has given up may not have reached the target yet. The split
        // deletes them.
        foreach (
            var changeRecord in changeRecords.Where(changeRecord => Owns(constants, ChangeKeys.RowOf(changeRecord.Key)))
        )
        {
            rows.Delete(changeRecord);
        }

        rows.Put(ChangeKeys.Swept, changeRecords.Count < SweptChangeRecords ? end : [.. changeRecords[^1].Key, 0]);
        return changeRecords.Count == SweptChangeRecords;
    }

    private bool Owns(GroupConstants constants, ReadOnlySpan<byte> key)
    {
        if (!machine.StoredConstants.IsSplit(constants))
        {
            return true;
        }

        var slot = machine.Layout.SlotOf(key);
        return slot < 0 || constants.Owns((ushort)slot);
    }

    private ChangeEras ErasOf(IScannedRows rows)
    {
        var generation = rows.Generation;
        if (_applied.Eras is null || _applied.Generation != generation)
        {
            _applied = (generation, Decode(rows.Get(ChangeKeys.Eras)));
        }

        return _applied.Eras;
    }

    private sealed class RecordingRows(IScannedRows rows, IRowLayout layout, uint era) : ChangeTrackingRows(rows)
    {
        protected override byte[]? ChangeRecordOf(ReadOnlySpan<byte> key) =>
            layout.IsBackedUp(key) ? ChangeKeys.ChangeRecordOf(era, key) : null;
    }
}
