using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// The grain states of one group, as rows. Each command is decided when it is applied, from the rows as the preceding
/// commands left them. So all replicas reach the same verdict, and two conflicting commands in one entry cannot both
/// win (docs/safety.md#verdicts, #overlay).
/// </summary>
internal sealed class GrainStateMachine(GroupOrigin origin) : ISharingStateMachine, IKeyedStateMachine
{
    private readonly StoredFacts _facts = new(origin);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        if (command.IsEmpty || command.Span[0] > GrainCommand.FormatWithParts)
        {
            // Skipping what a newer release wrote would make this replica differ from those that understand it: it must
            // stop instead.
            throw new NotSupportedException(
                $"The command at {position} has {command.Length} bytes and format "
                    + $"{(command.IsEmpty ? 0 : command.Span[0])}; "
                    + $"this release reads formats up to {GrainCommand.FormatWithParts}. Upgrade this silo."
            );
        }

        return (
            GrainCommand.TryDecode(command, out var decoded)
                ? Decide(rows, position, decoded)
                : new GrainAnswer(GrainVerdict.Malformed, _facts.First.Groups, null)
        ).Encode();
    }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) =>
        GrainQuery.TryDecode(query, out var decoded)
            ? decoded.Kind switch
            {
                GrainQueryKind.Get => Get(rows, decoded).Encode(),
                GrainQueryKind.List => List(rows, decoded).Encode(),
                GrainQueryKind.Export => Export((GenerationRows)rows, decoded).Encode(),
            }
            : new GrainAnswer(GrainVerdict.Malformed, _facts.First.Groups, null).Encode();

    /// <inheritdoc/>
    public byte[]? RowOf(ReadOnlyMemory<byte> command) =>
        GrainCommand.KeyOf(command) is { IsEmpty: false } key ? RecordRow.KeyOf(key.Span) : null;

    /// <inheritdoc/>
    public QueryReach ReachOf(ReadOnlyMemory<byte> query) =>
        GrainQuery.TryDecode(query, out var decoded) && decoded.Kind is GrainQueryKind.Get
            ? QueryReach.Row
            : QueryReach.Page;

    /// <inheritdoc/>
    public byte[] RowOfQuery(ReadOnlyMemory<byte> query) =>
        GrainQuery.TryDecode(query, out var decoded) ? RecordRow.KeyOf(decoded.Key.Span) : [];

    /// <summary>The record that a query reads, as the rows have it.</summary>
    public GrainAnswer Get(IStateReader rows, in GrainQuery query)
    {
        var facts = _facts.Of(rows);
        return facts.Owns(query.Slot)
            ? new GrainAnswer(GrainVerdict.Read, facts.Groups, RecordRow.Find(rows, RecordRow.KeyOf(query.Key.Span)))
            : new GrainAnswer(GrainVerdict.NotOwned, facts.Groups, null);
    }

    private GrainAnswer Decide(IStateRows rows, CommandPosition position, in GrainCommand command)
    {
        var facts = _facts.Of(rows);

        // Format 1 carries the number of groups. Its verdicts must never change, because old logs are replayed.
        if (!facts.Owns(command.Slot) || (command.Groups != 0 && command.Groups != facts.Groups))
        {
            return new GrainAnswer(GrainVerdict.NotOwned, facts.Groups, null);
        }

        var key = RecordRow.KeyOf(command.Key.Span);
        GrainRecord? stored = rows.Get(key) is { } row ? RecordRow.Decode(row) : null;
        if (!command.Expectation.Holds(stored))
        {
            return new GrainAnswer(GrainVerdict.Conflict, facts.Groups, stored);
        }

        if (command.Kind is GrainCommandKind.Delete)
        {
            rows.Delete(key);
            return new GrainAnswer(GrainVerdict.Cleared, facts.Groups, null);
        }

        var written = new GrainRecord(
            new RecordVersion(facts.Incarnation, position.Index, position.Offset),
            command.Operation,
            Exists: command.Kind is GrainCommandKind.Write,
            command.Checksum,
            command.Payload
        );
        rows.Put(key, RecordRow.Encode(written));
        return new GrainAnswer(written.Exists ? GrainVerdict.Written : GrainVerdict.Cleared, facts.Groups, written);
    }

    private static ExportPage Export(GenerationRows rows, in GrainQuery query)
    {
        if (query.PageBytes == 0)
        {
            rows.Views.Close(query.View);
            return ExportPage.Closed(query.View);
        }

        var view = query.View == Guid.Empty ? rows.HoldView() : rows.Views.Find(query.View);
        using var scope = rows.Views.BeginPage(view);
        return scope.Complete(ExportPage.Read(view, query));
    }

    private static GrainPage List(IStateReader rows, in GrainQuery query)
    {
        var builder = new PageBuilder(query.PageBytes);
        foreach (var row in RecordRow.Scan(rows, RecordRow.KeyOf(query.Key.Span)))
        {
            if (builder.Take(RecordRow.RecordKeyOf(row.Key), RecordRow.Listed(row, query.Key)) is { } page)
            {
                return page;
            }
        }

        return new GrainPage(builder.Records, IsLast: true);
    }
}
