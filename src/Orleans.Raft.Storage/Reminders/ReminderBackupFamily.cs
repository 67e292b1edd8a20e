using System.Runtime.CompilerServices;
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
    private readonly RaftReminderCatalog _catalog = new(rows, time, services);

    /// <inheritdoc/>
    public override async Task<bool> IsEmptyAsync(CancellationToken cancellationToken) =>
        !await _catalog.ExportAsync(progress: null, cancellationToken).AnyAsync(cancellationToken);

    /// <summary>
    /// Makes Orleans read this silo's reminders now, instead of at its next periodic refresh. It has no call for that, but
    /// does so whenever it is told the silo's range of the ring.
    /// </summary>
    public override void OnRestored()
    {
        if (services.GetService<IReminderService>() is GrainService service)
        {
            ((IGrainContext)service).Scheduler.QueueAction(() =>
                service.OnRangeChange(RangeOf(service), RangeOf(service), increased: false).Ignore()
            );
        }
    }

    /// <inheritdoc/>
    protected override IAsyncEnumerable<MarkedPage> ReadAsync(MarkedGroup group, CancellationToken cancellationToken) =>
        RangeReading
            .ReadPagesAsync(group, cancellationToken)
            .Select(static page => new MarkedPage(
                [.. page.Rows.Select(RaftReminderCatalog.RecordOf)],
                page.Index,
                page.IsLast
            ));

    /// <inheritdoc/>
    protected override IAsyncEnumerable<MarkedPage> ReadChangesAsync(
        MarkedGroup group,
        uint since,
        CancellationToken cancellationToken
    ) => ChangePages.ReadAsync(group, since, RaftReminderCatalog.RecordOf, cancellationToken);

    /// <summary>
    /// Keeps a reminder that exists. Registering one does not depend on what was there, so the result is the same as if
    /// it had been registered after the restore.
    /// </summary>
    protected override Task<ImportOutcome> AddAsync(
        RaftStateRecord record,
        Func<string, Task> approve,
        CancellationToken cancellationToken
    ) =>
        _catalog.WriteAsync(
            record.GrainId,
            record.StateName,
            record.Payload,
            RaftImportMode.RestoreCleared,
            cancellationToken
        );

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_RingRange")]
    private static extern IRingRange RangeOf(GrainService service);
}
