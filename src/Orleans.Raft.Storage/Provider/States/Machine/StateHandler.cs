using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>Handles a plain <see cref="GrainCommand"/>, and each <see cref="GrainQuery"/>.</summary>
internal sealed class StateHandler(
    StoredGroupConstants storedConstants,
    GrainRowLayout layout,
    IStateGate gate,
    WriteDecider writes
) : IMessageHandler
{
    public StoredGroupConstants StoredConstants => storedConstants;

    public GrainRowLayout Layout => layout;

    public GrainAnswer Malformed => new(GrainResult.Malformed, storedConstants.First.Groups, null);

    public bool KeepsToItsRow => true;

    public byte[] Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
        (
            GrainCommand.TryDecode(command, out var decoded) ? writes.Decide(rows, position, decoded) : Malformed
        ).Encode();

    public byte[]? Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        !GrainQuery.TryDecode(query, out var decoded)
            ? null
            : decoded.Kind switch
            {
                GrainQueryKind.Get => Get(rows, decoded).Encode(),
                GrainQueryKind.List => List(rows, decoded),
                GrainQueryKind.Export => Export(rows, decoded),
            };

    public ReadOnlyMemory<byte> WriteIn(ReadOnlyMemory<byte> command) => command;

    public QueryScope ReachOf(ReadOnlyMemory<byte> query) =>
        GrainQuery.TryDecode(query, out var decoded) && decoded.Kind is GrainQueryKind.Get
            ? QueryScope.Row
            : QueryScope.Page;

    public byte[] RowOfQuery(ReadOnlyMemory<byte> query) =>
        GrainQuery.TryDecode(query, out var decoded) ? RecordRow.KeyOf(decoded.Key.Span) : [];

    /// <summary>The record that a query reads, as the rows have it.</summary>
    public GrainAnswer Get(GenerationRows rows, in GrainQuery query)
    {
        var answer = Find(rows, query);
        return answer.Record is { BaseBytes: > 0 } ? WithBase(rows, query, answer) : answer;
    }

    // A view is needed only if a write has replaced the base since the record was read.
    private GrainAnswer WithBase(GenerationRows rows, GrainQuery query, GrainAnswer answer)
    {
        var joined = BaseRow.Join(answer.Record!.Value, query.Key.Span, rows.Get);
        if (joined.BaseBytes > 0 && rows.IsLive)
        {
            return rows.AtOneMoment(now => Get(now, query));
        }

        return answer with
        {
            Record = joined,
        };
    }

    private GrainAnswer Find(GenerationRows rows, in GrainQuery query)
    {
        var constants = storedConstants.Of(rows);
        if (!constants.Owns(query.Slot))
        {
            return new GrainAnswer(GrainResult.NotOwned, constants.Groups, null);
        }

        if (gate.TryFind(rows, query.Key, out var record))
        {
            return new GrainAnswer(GrainResult.Read, constants.Groups, record);
        }

        return new GrainAnswer(GrainResult.Moved, constants.Groups, null);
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
        var owned = new OwnedSlotRows(storedConstants, layout, view);
        return owned.Label(scope.Complete(ExportPage.Read(view, query, owned.Scan)).Encode());
    }

    private byte[] List(GenerationRows rows, GrainQuery query) => rows.AtOneMoment(now => ListPage(now, query));

    private byte[] ListPage(GenerationRows rows, in GrainQuery query)
    {
        var owned = new OwnedSlotRows(storedConstants, layout, rows);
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
