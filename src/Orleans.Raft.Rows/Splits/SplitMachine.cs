using System.IO.Hashing;
using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Kind = Orleans.Raft.Wire.SplitCommand.Types.Kind;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Lets a group take part in splits, whatever its family stores. It applies the commands of a <see cref="SplitDriver"/>,
/// which explains the steps, and passes all others on, through the group's <see cref="ChangeRecords"/>. Rows keep their
/// content, so ETags stay valid.
/// </summary>
/// <param name="origin">The group.</param>
/// <param name="machine">The family's own state machine.</param>
internal sealed class SplitMachine(GroupOrigin origin, ISlotMachine machine)
    : IScanningStateMachine,
        IPagedViewStateMachine,
        IKeyedStateMachine,
        IZeroCopyStateMachine
{
    private static readonly byte[] ProgressKey = [StoredTags.GroupRows.Own, StoredTags.OwnRows.SplitProgress];

    private readonly ChangeRecords _changes = new(machine);
    private readonly IRowLayout _layout = ChangeKeys.AddTo(machine.Layout);

    // The progress as of the commands so far. Queries read it from the rows.
    private (long Generation, SplitProgress? Progress) _applied;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        var progress = ProgressOf(rows);
        if (!SplitCodec.IsMessage(command))
        {
            var changed = progress.Stage is SplitStage.Sending ? new RecordingRows(rows, _layout, progress) : rows;
            return _changes.Apply(changed, position, command);
        }

        _changes.Reload();
        var decoded = SplitCodec.TryRead(SplitCommand.Parser, command);
        if (decoded is null || decoded.Kind is <= Kind.None or > Kind.Recovered)
        {
            throw new NotSupportedException(
                $"The command at {position} belongs to a split, and only a later release knows it. Upgrade this silo."
            );
        }

        SplitProgress? next = null;
        if (decoded.Kind is Kind.Recovered)
        {
            next = Recover(rows, progress, decoded);
        }
        else if (decoded.Token == TokenOf(progress))
        {
            next = Advance(rows, progress, decoded);
        }

        if (next is not null)
        {
            next.Index = position.Index;
            rows.Put(ProgressKey, next.ToByteArray());
            _applied.Progress = next;
        }

        var answer = AnswerOf(next ?? progress, machine.StoredConstants.Of(rows));
        answer.IsDone = next is not null;
        return SplitCodec.Encode(answer);
    }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(GenerationRows rows, ReadOnlyMemory<byte> query)
    {
        // The probe of a joint read, which only waits until the replica is up to date.
        if (query.IsEmpty)
        {
            return query;
        }

        if (SplitCodec.IsMessage(query))
        {
            return AnswerOwn(rows, query);
        }

        if (ChangeCodec.IsMessage(query))
        {
            return ChangeCodec.Encode(_changes.Query(rows, query));
        }

        // The facts and the rows must be of one moment. That needs no view as long as the facts stay the same.
        if (machine.StoredConstants.Cached(rows) is { } constants)
        {
            var answer = machine.Query(rows, query);
            if (ReferenceEquals(constants, machine.StoredConstants.Cached(rows)))
            {
                return answer;
            }
        }

        return AnswerAtOneMoment(rows, query);
    }

    /// <inheritdoc/>
    public byte[]? RowOf(ReadOnlyMemory<byte> command) =>
        SplitCodec.IsMessage(command) || ChangeCodec.IsMessage(command) ? null : machine.RowOf(command);

    /// <inheritdoc/>
    public byte[]? TargetOf(ReadOnlyMemory<byte> command) =>
        SplitCodec.IsMessage(command) || ChangeCodec.IsMessage(command) ? null : machine.TargetOf(command);

    /// <inheritdoc/>
    public int SlotOf(ReadOnlySpan<byte> key) => _layout.SlotOf(key);

    /// <inheritdoc/>
    public bool TakesHints => machine.TakesHints;

    /// <inheritdoc/>
    public bool KeepsToItsRow(ReadOnlyMemory<byte> command) =>
        !SplitCodec.IsMessage(command) && machine.KeepsToItsRow(command);

    /// <inheritdoc/>
    public bool Accepts(ReadOnlyMemory<byte> command, byte[]? row) => machine.Accepts(command, row);

    /// <inheritdoc/>
    public byte[] ExcerptOf(byte[] row) => machine.ExcerptOf(row);

    /// <inheritdoc/>
    public int HeadBytesOf(ReadOnlySpan<byte> key, ReadOnlyMemory<byte> row) => machine.HeadBytesOf(key, row);

    /// <inheritdoc/>
    public QueryScope ReachOf(ReadOnlyMemory<byte> query)
    {
        if (query.IsEmpty)
        {
            return QueryScope.Nothing;
        }

        if (ChangeCodec.IsMessage(query))
        {
            return QueryScope.Page;
        }

        if (!SplitCodec.IsMessage(query))
        {
            return machine.ReachOf(query);
        }

        return query.Length == SplitCodec.Status.Length ? QueryScope.Ranges : QueryScope.Page;
    }

    /// <inheritdoc/>
    public byte[] RowOfQuery(ReadOnlyMemory<byte> query) => machine.RowOfQuery(query);

    /// <inheritdoc/>
    public bool HasPieces(StateRow row) => machine.HasPieces(row);

    private static ulong TokenOf(SplitProgress progress) => XxHash64.HashToUInt64(progress.ToByteArray());

    private static SplitAnswer AnswerOf(SplitProgress progress, GroupConstants constants) =>
        new()
        {
            Progress = progress,
            Token = TokenOf(progress),
            First = constants.Slots is [var first] ? first.First : 0,
            Count = constants.Slots is [var only] ? only.Count : 0,
        };

    private static SplitProgress With(SplitProgress progress, SplitStage stage, ByteString? cursor = null) =>
        new(progress) { Stage = stage, Cursor = cursor ?? ByteString.Empty };

    private static SplitProgress Start(SplitStage stage, SplitCommand command) =>
        new()
        {
            Stage = stage,
            Target = command.Target,
            First = command.First,
            Last = command.Last,
            History = command.History,
        };

    // The progress after a command; null if it is refused, and has changed nothing.
    private SplitProgress? Advance(IScannedRows rows, SplitProgress progress, SplitCommand command)
    {
        var constants = machine.StoredConstants.Of(rows);
        var isOwn = progress.Target == command.Target;
        switch (command.Kind, progress.Stage)
        {
            // The catalog has ended any earlier split, also if a recovery has taken the group back into it.
            case (Kind.Begin, _)
                when command.Target > progress.Target
                    && constants.Slots is [var owned]
                    && owned.Last == command.Last
                    && owned.First < command.First:
                return Start(SplitStage.Sending, command);
            case (Kind.NextRound, SplitStage.Sending) when isOwn:
                return new SplitProgress(progress) { Round = progress.Round + 1 };
            case (Kind.Seal, SplitStage.Sending) when isOwn:
                KeepUpTo(rows, progress.First - 1);
                return With(progress, SplitStage.Sealed);
            case (Kind.Put, SplitStage.Receiving or SplitStage.Clearing) when command.Page is { } page:
                return Put(rows, progress, page);
            case (Kind.Reset, SplitStage.Receiving or SplitStage.Clearing):
                machine.ForgetSharedRows(rows);
                return new SplitProgress { Stage = SplitStage.Clearing, History = command.History };
            case (Kind.Reclaim, SplitStage.Clearing) when command.Page is { } page:
                Reclaim(rows, constants, page);
                return page.IsLast
                    ? With(progress, SplitStage.Receiving)
                    : With(progress, SplitStage.Clearing, page.Next);
            case (Kind.Reclaim, SplitStage.Sealed or SplitStage.Reclaiming) when isOwn && command.Page is { } page:
                Reclaim(rows, constants, page);
                return page.IsLast ? new SplitProgress() : With(progress, SplitStage.Reclaiming, page.Next);
            default:
                return null;
        }
    }

    private SplitProgress Put(IScannedRows rows, SplitProgress progress, SplitPage page)
    {
        foreach (var row in page.Rows)
        {
            if (row.HasValue)
            {
                rows.Put(row.Key.Span, row.Value.ToByteArray());
            }
            else
            {
                rows.Delete(row.Key.Span);
            }
        }

        if (!page.IsLast)
        {
            return With(progress, SplitStage.Receiving, page.Next);
        }

        TakeOver(rows);
        return new SplitProgress();
    }

    // Slots never return to a group that has given them up, so this is safe whatever the page has.
    private void Reclaim(IScannedRows rows, GroupConstants constants, SplitPage page)
    {
        foreach (var row in page.Rows)
        {
            if (SplitPages.IsChangeRecord(row.Key.Span) || IsGivenUp(row.Key.Span))
            {
                rows.Delete(row.Key.Span, row.Size);
            }
        }

        bool IsGivenUp(ReadOnlySpan<byte> key)
        {
            var slot = _layout.SlotOf(key);
            return slot >= 0 && !constants.Owns((ushort)slot);
        }
    }

    // The survivor of a recovery may be at any earlier point of the group's splits (docs/safety/splits.md#split-recovery).
    private SplitProgress? Recover(IScannedRows rows, SplitProgress progress, SplitCommand command)
    {
        if (machine.StoredConstants.Of(rows).Slots.IsEmpty)
        {
            if (!command.Owns)
            {
                return null;
            }

            machine.ForgetSharedRows(rows);
            TakeOver(rows);
        }

        // The target may own the slots already, or have a copy of writes that are lost now.
        var isOwn = command.Target != 0 && progress.Target == command.Target;
        var mustSeal =
            (command.Target != 0 && machine.StoredConstants.Of(rows).Owns((ushort)command.First))
            || (isOwn && progress.Stage is SplitStage.Sealed);
        KeepUpTo(rows, command.KeptLast);
        if (mustSeal)
        {
            return Start(SplitStage.Sealed, command);
        }

        if (isOwn)
        {
            return new SplitProgress(progress);
        }

        return new SplitProgress();
    }

    private void TakeOver(IScannedRows rows) =>
        machine.StoredConstants.Set(rows, machine.StoredConstants.Of(rows) with { Slots = [origin.Taken!.Value] });

    private void KeepUpTo(IScannedRows rows, int last)
    {
        if (machine.StoredConstants.Of(rows) is { Slots: [var owned] } constants && owned.Last > last)
        {
            machine.StoredConstants.Set(rows, constants with { Slots = [SlotRange.Of(owned.First, last)] });
        }
    }

    // These two are methods of their own, so that other queries allocate no closure.
    private ReadOnlyMemory<byte> AnswerAtOneMoment(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        rows.AtOneMoment(now => machine.Query(now, query));

    private byte[] AnswerOwn(GenerationRows rows, ReadOnlyMemory<byte> bytes)
    {
        var query = SplitCodec.TryRead(SplitQuery.Parser, bytes)
            ?? throw new NotSupportedException("A split's query can't be read. Do all silos run the same release?");
        if (query.View.IsEmpty)
        {
            return SplitCodec.Encode(rows.AtOneMoment(now => Answer(now, query)));
        }

        var view = rows.Views.Find(new Guid(query.View.Span));
        return SplitCodec.Encode(AnswerOf(Decode(view.Get(ProgressKey)), machine.StoredConstants.Of(view)));
    }

    private SplitAnswer Answer(GenerationRows rows, SplitQuery query)
    {
        var progress = Decode(rows.Get(ProgressKey));
        var answer = AnswerOf(progress, machine.StoredConstants.Of(rows));
        var pages = new SplitPages(rows, _layout, query.PageBytes);
        answer.Page = (query.Kind, progress.Stage) switch
        {
            (SplitQuery.Types.Kind.Rows, SplitStage.Sending or SplitStage.Sealed) => pages.ReadRows(
                progress,
                query.From
            ),

            // All slots above the group's own: a recovery may have left rows of earlier splits.
            (SplitQuery.Types.Kind.Leftovers, SplitStage.Clearing or SplitStage.Sealed or SplitStage.Reclaiming) =>
                pages.ReadLeftovers(SlotRange.Of(answer.First + answer.Count, SlotMap.Count - 1), progress.Cursor),
            _ => null,
        };
        return answer;
    }

    private SplitProgress ProgressOf(IScannedRows rows)
    {
        var generation = rows.Generation;
        if (_applied.Progress is null || _applied.Generation != generation)
        {
            _applied = (generation, Decode(rows.Get(ProgressKey)));
        }

        return _applied.Progress;
    }

    private SplitProgress Decode(byte[]? row)
    {
        if (row is not null)
        {
            return SplitProgress.Parser.ParseFrom(row);
        }

        if (origin.Taken is null)
        {
            return new SplitProgress();
        }

        return new SplitProgress { Stage = SplitStage.Receiving };
    }

    /// <summary>Rows that record each change in the slots that are being copied.</summary>
    private sealed class RecordingRows(IScannedRows rows, IRowLayout layout, SplitProgress progress)
        : ChangeTrackingRows(rows)
    {
        protected override byte[]? ChangeRecordOf(ReadOnlySpan<byte> key) =>
            SplitPages.IsCopied(layout.SlotOf(key), progress) ? SplitPages.ChangeRecordOf(progress.Round, key) : null;
    }
}
