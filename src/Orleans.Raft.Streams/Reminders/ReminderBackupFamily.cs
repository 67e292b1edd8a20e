using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>The reminders' part in backups of the whole cluster.</summary>
internal sealed class ReminderBackupFamily(
    [FromKeyedServices(RaftReminderTable.Family)] RowFamily rows,
    TimeProvider time,
    IServiceProvider services
) : RecordBackupFamily(RaftReminderTable.Family, "reminders", time)
{
    private readonly RowFamily _rows = rows;
    private readonly RaftReminderCatalog _catalog = new(rows, time, services);

    /// <inheritdoc/>
    public override string? MoveCall => (services.GetService<IReminderTable>() as MovingReminderTable)?.Call;

    /// <inheritdoc/>
    public override bool FollowsMoves => MoveCall is not null;

    /// <inheritdoc/>
    public override async Task<bool> IsEmptyAsync(CancellationToken cancellationToken) =>
        !await _catalog.ExportAsync(progress: null, cancellationToken).AnyAsync(cancellationToken);

    /// <summary>Makes Orleans read this silo's reminders now, instead of at its next periodic refresh.</summary>
    public Task RefreshAsync() => OrleansReminders.RefreshAsync(services.GetService<IReminderService>());

    /// <inheritdoc/>
    public override async Task<GroupOfRecord?> FindGroupsAsync(CancellationToken cancellationToken)
    {
        var groupOf = await _rows.FindGroupsAsync(cancellationToken);
        return record => groupOf(ReminderKey.Create(record.GrainId, record.StateName));
    }

    /// <inheritdoc/>
    public override void OnRestored() => RefreshAsync().Ignore();

    /// <inheritdoc/>
    protected override IAsyncEnumerable<BarrierViewPage> ReadAsync(
        BarrierView group,
        CancellationToken cancellationToken
    ) =>
        RowRangeReader
            .ReadPagesAsync(group, cancellationToken)
            .Select(static page => new BarrierViewPage(
                [.. page.Rows.Select(RaftReminderCatalog.RecordOf)],
                page.Index,
                page.IsLast
            ));

    /// <inheritdoc/>
    protected override IAsyncEnumerable<BarrierViewPage> ReadChangesAsync(
        BarrierView group,
        uint since,
        CancellationToken cancellationToken
    ) => ChangePages.ReadAsync(group, since, RaftReminderCatalog.RecordOf, cancellationToken);

    /// <summary>
    /// Keeps a reminder that exists. Registering one does not depend on what was there, so the result is the same as if
    /// it had been registered after the restore.
    /// </summary>
    protected override Task AddAllAsync(
        IReadOnlyList<RaftStateRecord> records,
        ChunkTurn turn,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    ) => AddEachAsync(records, (record, stopping) => AddAsync(record, stopping), cancellationToken);

    private Task<ImportOutcome> AddAsync(RaftStateRecord record, CancellationToken cancellationToken) =>
        _catalog.WriteAsync(
            record.GrainId,
            record.StateName,
            record.Payload,
            RaftImportMode.RestoreCleared,
            cancellationToken
        );
}
