using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>The reminders in Raft. After a move to another table, those are only copies, and are left out.</summary>
internal sealed class ReminderOrphans(IRaftReminderCatalog catalog, RaftReminderTable table, IReminderTable used)
    : IOrphanSource
{
    /// <inheritdoc/>
    public OrphanKind Kind => OrphanKind.Reminders;

    /// <inheritdoc/>
    public IAsyncEnumerable<GrainItem> ReadAsync(CancellationToken cancellationToken) =>
        used is MovingReminderTable { IsOutward: true }
            ? AsyncEnumerable.Empty<GrainItem>()
            : catalog
                .ExportAsync(cancellationToken)
                .Select(entry => new GrainItem(entry.GrainId, token =>
                    table.RemoveRow(entry.GrainId, entry.ReminderName, entry.ETag!, token)
                ));
}
