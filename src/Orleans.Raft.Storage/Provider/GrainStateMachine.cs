using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Moves;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Tags = Orleans.Raft.StoredTags.StateMessageTags;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// The grain states of one group, as rows. Each command is decided when it is applied, from the rows as the preceding
/// commands left them. So all replicas reach the same result, and two conflicting commands in one entry cannot both
/// win (docs/safety/commands.md#verdicts, #overlay).
/// </summary>
/// <param name="origin">The group.</param>
/// <param name="serviceId">Part of the hash that gives a state's slot, which only splits need.</param>
/// <param name="signal">Told of new events in the group's outbox.</param>
internal sealed class GrainStateMachine(GroupOrigin origin, string serviceId = "", OutboxSignal? signal = null)
    : ISlotMachine
{
    private readonly StoredGroupConstants _facts = new(origin);
    private readonly IndexRows _indexes = new();
    private readonly Tombstones _tombstones = new(new GrainRowLayout(serviceId, origin));
    private readonly MoveRows _moves = new(new GrainRowLayout(serviceId, origin));

    /// <inheritdoc/>
    public StoredGroupConstants Facts => _facts;

    /// <inheritdoc/>
    public IRowLayout Layout { get; } = new GrainRowLayout(serviceId, origin);

    private GrainAnswer Malformed => new(GrainResult.Malformed, _facts.First.Groups, null);

    private OutboxRows Outbox => field ??= new(_facts, lane => signal?.OnAdded?.Invoke(origin.Id, lane));

    /// <inheritdoc/>
    /// <remarks>The first byte of a command says whose it is. A feature that adds commands enters its tag here.</remarks>
    public ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
        TagOf(command) switch
        {
            <= Tags.StateWithParts => (
                GrainCommand.TryDecode(command, out var decoded) ? Decide(rows, position, decoded) : Malformed
            ).Encode(),
            Tags.Outbox when OutboxMessage.TryDecode(command, out var message) => Decide(rows, position, message)
                .Encode(),
            Tags.IndexCommand => new IndexBuild(_indexes, Layout).Apply(rows, _facts.Of(rows), command).Encode(),
            Tags.Move => _moves
                .Apply(rows, position, (_facts.Of(rows), _indexes), MoveMessage.Decode(command))
                .Encode(),
            Tags.Purge => _tombstones.Apply(rows, position, _facts.Of(rows), command),
            Tags.Batch => ApplyBatch(rows, position, command),

            // Skipping what a newer release wrote would make this replica differ from those that understand it: it must
            // stop instead.
            var tag => throw new NotSupportedException(
                $"The command at {position} has {command.Length} bytes and format {tag ?? 0}; "
                    + $"this release reads formats up to {GrainCommand.FormatWithParts}. Upgrade this silo."
            ),
        };

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        TagOf(query) switch
        {
            <= Tags.StateWithParts when GrainQuery.TryDecode(query, out var decoded) => decoded.Kind switch
            {
                GrainQueryKind.Get => Get(rows, decoded).Encode(),
                GrainQueryKind.List => List(rows, decoded),
                GrainQueryKind.Export => Export(rows, decoded),
            },
            Tags.Outbox
                when OutboxMessage.TryDecode(query, out var message) && Outbox.Query(rows, message) is { } page =>
                page.Encode(),
            Tags.IndexRead when IndexRead.TryDecode(query, out var read) => IndexReads.Answer(this, rows, read),
            Tags.Move => QueryMove(rows, MoveMessage.Decode(query)),
            Tags.Purge => FindPurge(rows, query),
            _ => Malformed.Encode(),
        };

    /// <inheritdoc/>
    public byte[]? RowOf(ReadOnlyMemory<byte> command) =>
        TagOf(command) is not (Tags.IndexCommand or Tags.Move or Tags.Purge or Tags.Batch)
        && GrainCommand.KeyOf(OutboxWrite.Unwrap(command)) is { IsEmpty: false } key
            ? RecordRow.KeyOf(key.Span)
            : null;

    /// <inheritdoc/>
    public void ForgetSharedRows(IScannedRows rows) => IndexRows.Forget(rows);

    /// <inheritdoc/>
    /// <remarks>The builder of an index changes only the index keys in a record, and backups have no tombstones.</remarks>
    public bool AffectsBackups(ReadOnlyMemory<byte> command) => TagOf(command) is not (Tags.IndexCommand or Tags.Purge);

    /// <inheritdoc/>
    public bool TakesHints => true;

    /// <inheritdoc/>
    public bool KeepsToItsRow(ReadOnlyMemory<byte> command) =>
        TagOf(command) is Tags.State or Tags.StateWithParts or Tags.Outbox;

    /// <inheritdoc/>
    /// <remarks>A command that gives up a base must read the record to know that.</remarks>
    public bool Accepts(ReadOnlyMemory<byte> command, byte[]? row) =>
        (row is null ? null : RecordRow.TryDecode(row)) is var stored
        && (row is null || stored is not null)
        && GrainCommand.ConditionOf(OutboxWrite.Unwrap(command)) is var (_, expectation, part)
        && expectation.Holds(stored)
        && (part?.Fits(stored) ?? stored is not { BaseBytes: > 0 });

    /// <inheritdoc/>
    /// <remarks>The index keys say which entries of indexes the command must delete.</remarks>
    public byte[] ExcerptOf(byte[] row) => RecordRow.Decode(row).IndexKeys.ToArray();

    /// <inheritdoc/>
    public int HeadBytesOf(ReadOnlySpan<byte> key, byte[] row) =>
        RecordRow.IsRecord(key) && RecordRow.TryDecode(row) is { } record ? row.Length - record.Payload.Length : 0;

    /// <inheritdoc/>
    public bool IsSteady(ReadOnlySpan<byte> key) =>
        key is [StoredTags.GroupRows.Own] or [StoredTags.StateRows.IndexDefinition, ..];

    /// <inheritdoc/>
    public QueryScope ReachOf(ReadOnlyMemory<byte> query) =>
        GrainQuery.TryDecode(query, out var decoded) && decoded.Kind is GrainQueryKind.Get ? QueryScope.Row
        : IndexRead.TryDecode(query, out var read) ? IndexReads.ReachOf(read)
        : TagOf(query) is Tags.Move && MoveMessage.Decode(query).Kind is MoveMessageKind.Read ? QueryScope.Ranges
        : QueryScope.Page;

    /// <inheritdoc/>
    public byte[] RowOfQuery(ReadOnlyMemory<byte> query) =>
        GrainQuery.TryDecode(query, out var decoded) ? RecordRow.KeyOf(decoded.Key.Span)
        : IndexRead.TryDecode(query, out var read) ? IndexRowKeys.DefinitionOf(read.Index)
        : [];

    /// <inheritdoc/>
    public bool HasPieces(StateRow row) => RecordRow.HasBase(row);

    /// <summary>The record that a query reads, as the rows have it.</summary>
    public GrainAnswer Get(GenerationRows rows, in GrainQuery query)
    {
        var answer = Find(rows, query);
        return answer.Record is { BaseBytes: > 0 } ? WithBase(rows, query, answer) : answer;
    }

    private static byte? TagOf(ReadOnlyMemory<byte> message) => message.IsEmpty ? null : message.Span[0];

    // A view is needed only if a write has replaced the base since the record was read.
    private GrainAnswer WithBase(GenerationRows rows, GrainQuery query, GrainAnswer answer) =>
        BaseRow.Join(answer.Record!.Value, query.Key.Span, rows.Get) is var joined
        && joined.BaseBytes > 0
        && rows.IsLive
            ? rows.AtOneMoment(now => Get(now, query))
            : answer with
            {
                Record = joined,
            };

    private GrainAnswer Find(GenerationRows rows, in GrainQuery query)
    {
        var facts = _facts.Of(rows);
        if (!facts.Owns(query.Slot))
        {
            return new GrainAnswer(GrainResult.NotOwned, facts.Groups, null);
        }

        var (gate, record) = _moves.Find(rows, query.Key);
        return gate.Refuses(record)
            ? new GrainAnswer(GrainResult.Moved, facts.Groups, null)
            : new GrainAnswer(GrainResult.Read, facts.Groups, record);
    }

    private byte[] ApplyBatch(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        rows.MarkBulk();
        return StateBatchCommand.Apply(position, command, (own, write) => Decide(rows, own, write));
    }

    private byte[] FindPurge(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        rows.AtOneMoment(now => Tombstones.FindStep(now, _facts.Of(now), query));

    private byte[] QueryMove(GenerationRows rows, MoveMessage query) =>
        rows.AtOneMoment(now => _moves.Query(now, _facts.Of(now), query)).Encode();

    private GrainAnswer Decide(IScannedRows rows, CommandPosition position, in OutboxMessage message)
    {
        if (
            message.IsWrite
            && OutboxWrite.TryDecode(message.Body) is { } events
            && GrainCommand.TryDecode(events.Command, out var command)
        )
        {
            return Decide(rows, position, command, events, message.Kind is OutboxMessageKind.CountingWrite);
        }

        var result = message.Kind switch
        {
            OutboxMessageKind.Write or OutboxMessageKind.CountingWrite => GrainResult.Malformed,
            OutboxMessageKind.Remove => Outbox.Remove(rows, message),
            OutboxMessageKind.Restore => Outbox.Restore(rows, message),
            OutboxMessageKind.AcceptExcess => Outbox.AcceptExcess(rows, message),
            _ => throw new NotSupportedException(
                $"The command at {position} is for the outbox, and only a later release knows it. Upgrade this silo."
            ),
        };
        return new GrainAnswer(result, _facts.First.Groups, null);
    }

    private GrainAnswer Decide(
        IScannedRows rows,
        CommandPosition position,
        in GrainCommand command,
        OutboxWrite? events = null,
        bool storesCounts = false
    )
    {
        var facts = _facts.Of(rows);

        // Format 1 carries the number of groups. Its results must never change, because old logs are replayed.
        if (!facts.Owns(command.Slot) || (command.Groups != 0 && command.Groups != facts.Groups))
        {
            return new GrainAnswer(GrainResult.NotOwned, facts.Groups, null);
        }

        var key = RecordRow.KeyOf(command.Key.Span);
        var gate = _moves.GateFor(rows, command.Key.Span);
        var isMoving = gate.Stage is not MoveStage.Open;

        // With a hint, the record is not read. But the retry of a write with events must know which write has made it,
        // and a move whether there is one.
        var hint = isMoving || events is { Lost.Count: > 0 } ? default : rows.HintFor(key);
        var row = hint.IsNone ? rows.Get(key) : null;
        GrainRecord? stored = row is null ? null : RecordRow.Decode(row);
        if (gate.Refuses(stored))
        {
            return new GrainAnswer(GrainResult.Moved, facts.Groups, null);
        }

        if (hint.IsNone && !command.Precondition.Holds(stored))
        {
            return new GrainAnswer(GrainResult.Conflict, facts.Groups, stored);
        }

        if (hint.IsNone && command.Base?.Fits(stored) is false)
        {
            return new GrainAnswer(GrainResult.NoBase, facts.Groups, null);
        }

        var fence = row is null && !hint.HasRow ? _tombstones.FenceOf(rows, command.Key.Span) : command.Fence;
        if (fence != command.Fence)
        {
            return new GrainAnswer(GrainResult.Fenced, facts.Groups, null) { Fence = fence };
        }

        if (events is not null && !Outbox.TryAdd(rows, position, command, stored, events, storesCounts))
        {
            return new GrainAnswer(GrainResult.OutboxFull, facts.Groups, null);
        }

        BaseRow.Apply(rows, command, stored);
        var indexKeys = _indexes.Apply(rows, facts, command, stored?.IndexKeys ?? hint.Excerpt);
        if (isMoving)
        {
            // A clear leaves its record, or the state would be copied again.
            MoveRows.RecordChange(rows, gate, command.Key.Span, stored);
        }
        else if (command.Kind is GrainCommandKind.Delete)
        {
            rows.Delete(key, row?.Length ?? hint.RowBytes);
            return new GrainAnswer(GrainResult.Cleared, facts.Groups, null);
        }

        return Store(rows, position, facts, key, command with { IndexKeys = indexKeys });
    }

    private static GrainAnswer Store(
        IScannedRows rows,
        CommandPosition position,
        GroupConstants facts,
        byte[] key,
        in GrainCommand command
    )
    {
        var written = new GrainRecord(
            new RecordVersion(facts.Incarnation, position.Index, position.Offset),
            command.Operation,
            Exists: command.Kind is GrainCommandKind.Write,
            command.Base?.Checksum ?? command.Checksum,
            command.Payload[(command.Base?.SentBytes ?? 0)..]
        )
        {
            IndexKeys = command.IndexKeys,
            BaseId = command.Base?.Id ?? 0,
            BaseBytes = command.Base?.Bytes ?? 0,
        };
        rows.Put(key, RecordRow.Encode(written));
        if (!written.Exists)
        {
            Tombstones.OnCleared(rows, command.Key.Span, position.Index);
        }

        return new GrainAnswer(written.Exists ? GrainResult.Written : GrainResult.Cleared, facts.Groups, written);
    }

    private byte[] Export(GenerationRows rows, in GrainQuery query)
    {
        if (query.PageBytes == 0)
        {
            rows.Views.Close(query.View);
            return ExportPage.Closed(query.View).Encode();
        }

        var view = query.View == Guid.Empty ? rows.HoldView() : rows.Views.Find(query.View);
        using var scope = rows.Views.BeginPage(view);
        var owned = new OwnedSlotRows(this, view);
        return owned.Label(scope.Complete(ExportPage.Read(view, query, owned.Scan)).Encode());
    }

    private byte[] List(GenerationRows rows, GrainQuery query) => rows.AtOneMoment(now => ListPage(now, query));

    private byte[] ListPage(GenerationRows rows, in GrainQuery query)
    {
        var owned = new OwnedSlotRows(this, rows);
        var builder = new PageBuilder(query.PageBytes, rows.Get);
        var after = query.Key;
        GrainPage? full = null;
        owned.Scan(RecordRow.KeyOf(after.Span), default, row =>
            RecordRow.IsRecord(row.Key)
            && (full = builder.Take(RecordRow.RecordKeyOf(row.Key), RecordRow.Listed(row, after))) is null
        );
        return owned.Label((full ?? new GrainPage(builder.Records, IsLast: true)).Encode());
    }
}
