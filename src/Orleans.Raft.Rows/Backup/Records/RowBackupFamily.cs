using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The part of a <see cref="RowFamily"/> in backups: each row is a record, with its key as the grain's key. A key contains
/// its slot, so the rows can be restored into any number of groups.
/// </summary>
internal sealed class RowBackupFamily(RowFamily family, TimeProvider time)
    : RecordBackupFamily(family.Name, "rows", time)
{
    private static readonly GrainType RowType = GrainType.Create("row");

    /// <inheritdoc/>
    public override async Task<bool> IsEmptyAsync(CancellationToken cancellationToken) =>
        !await family
            .ExportAsync(default, RecordOf, cancellationToken)
            .AnyAsync(static page => page.Records.Count > 0, cancellationToken);

    /// <inheritdoc/>
    public override async Task<GroupOfRecord?> FindGroupsAsync(CancellationToken cancellationToken)
    {
        var groupOf = await family.FindGroupsAsync(cancellationToken);
        return record => groupOf(record.GrainId.Key.Value);
    }

    /// <inheritdoc/>
    protected override IAsyncEnumerable<BarrierViewPage> ReadAsync(
        BarrierView group,
        CancellationToken cancellationToken
    ) =>
        RowRangeReader
            .ReadPagesAsync(group, cancellationToken)
            .Select(static page => new BarrierViewPage([.. page.Rows.Select(RecordOf)], page.Index, page.IsLast));

    /// <inheritdoc/>
    protected override IAsyncEnumerable<BarrierViewPage> ReadChangesAsync(
        BarrierView group,
        uint since,
        CancellationToken cancellationToken
    ) => ChangePages.ReadAsync(group, since, RecordOf, cancellationToken);

    /// <inheritdoc/>
    protected override Task AddAllAsync(
        IReadOnlyList<RaftStateRecord> records,
        ChunkTurn turn,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    ) => AddEachAsync(records, (record, stopping) => AddAsync(record, approve, stopping), cancellationToken);

    private async Task<ImportOutcome> AddAsync(
        RaftStateRecord record,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    )
    {
        byte[] content = [.. new byte[sizeof(ulong)], .. record.Payload.Span];
        var command = new RowCommand(RowCommand.Restore, record.GrainId.Key.Value, content);
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var answer = await family.ProposeAsync(command, cancellationToken);
                if (answer.Result is RowResult.Done)
                {
                    return ImportOutcome.Written;
                }

                var row = $"The row {Convert.ToHexString(command.Key.Span)} of '{Name}'";
                await approve(
                    attempt < ImportRun.MaxAttempts ? row : throw new RaftException($"{row} keeps changing.")
                );
                answer.Value.CopyTo(content);
            }
            catch (OutcomeUnknownException) when (attempt < ImportRun.MaxAttempts)
            {
                // Written or not: the next attempt finds out.
            }
        }
    }

    private static RaftStateRecord RecordOf(Row row) =>
        new(GrainId.Create(RowType, new IdSpan(row.Key.ToArray())), "", default(SerializerId), row.Value);
}
