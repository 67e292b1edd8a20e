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
/// A command that changes a row also writes a <b>change record</b>: a row whose key is the current <b>round</b> and the
/// changed row's key. A row that changes often therefore has one change record in each round. Rounds are numbered alike
/// in all groups, and the silo that takes a backup raises the number just before its barrier entry. The next increment
/// reads the change records from that round on. Afterwards the earlier rounds are no longer <b>kept</b>, and their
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

    // The rounds as of the commands so far. Queries read them from the rows.
    private (long Generation, ChangeRounds? Rounds) _applied;

    /// <inheritdoc cref="IStoredStateMachine.Apply"/>
    public ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        var rounds = RoundsOf(rows);
        if (!ChangeCodec.IsMessage(command))
        {
            var isRecorded = rounds.IsRecording && machine.AffectsBackups(command);
            return machine.Apply(
                isRecorded ? new RecordingRows(rows, machine.Layout, rounds.Round) : rows,
                position,
                command
            );
        }

        if (ChangeCodec.TryRead(ChangeCommand.Parser, command) is not { Rounds: not null } decoded)
        {
            throw new NotSupportedException(
                $"The command at {position} is for increments, and only a later release knows it. Upgrade this silo."
            );
        }

        // The target of a split gets these rows from its source, until it owns its slots.
        var constants = machine.StoredConstants.Of(rows);
        if (constants.Slots.IsEmpty)
        {
            return ChangeCodec.Encode(new ChangeAnswer { Rounds = ChangeRounds.Never });
        }

        _applied.Rounds = rounds = rounds.RaisedTo(decoded.Rounds);
        rows.Put(ChangeKeys.Rounds, rounds.ToByteArray());
        var hasMore = decoded.Sweeps && Sweep(rows, constants, ChangeKeys.ChangeRecordOf(rounds.Kept, []));
        return ChangeCodec.Encode(new ChangeAnswer { Rounds = rounds, HasStaleChangeRecords = hasMore });
    }

    /// <summary>Call it when something else may have written the rounds, as a page of a split does.</summary>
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
        var answer = new ChangeAnswer { Rounds = Decode(view.Get(ChangeKeys.Rounds)) };
        if (query.PageBytes > 0 && answer.Rounds.Cover(query.Since))
        {
            var constants = machine.StoredConstants.Of(view);
            answer.Page = ChangePages.Read(view, query, answer.Rounds.Round, machine.Layout, key =>
                Owns(constants, key)
            );
        }

        return answer;
    }

    private static ChangeRounds Decode(byte[]? row) =>
        row is null ? ChangeRounds.Never : ChangeRounds.Parser.ParseFrom(row);

    private ChangeAnswer StatusOf(GenerationRows rows, uint needed)
    {
        if (machine.StoredConstants.Of(rows).Slots.IsEmpty)
        {
            return new() { Rounds = ChangeRounds.Never };
        }

        var rounds = Decode(rows.Get(ChangeKeys.Rounds));
        var from = rows.Get(ChangeKeys.Swept) ?? ChangeKeys.ChangeRecordOf(0, []);
        var end = ChangeKeys.ChangeRecordOf(Math.Max(needed, rounds.Kept), []);
        return new()
        {
            Rounds = rounds,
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

    private ChangeRounds RoundsOf(IScannedRows rows)
    {
        var generation = rows.Generation;
        if (_applied.Rounds is null || _applied.Generation != generation)
        {
            _applied = (generation, Decode(rows.Get(ChangeKeys.Rounds)));
        }

        return _applied.Rounds;
    }

    private sealed class RecordingRows(IScannedRows rows, IRowLayout layout, uint round) : ChangeTrackingRows(rows)
    {
        protected override byte[]? ChangeRecordOf(ReadOnlySpan<byte> key) =>
            layout.IsBackedUp(key) ? ChangeKeys.ChangeRecordOf(round, key) : null;
    }
}
