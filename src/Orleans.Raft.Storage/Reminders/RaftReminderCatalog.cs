using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// Backups store reminders in the same records as grain states: the reminder's name is the state name, and its row is
/// the payload. The provider name in the backup tells the two kinds apart.
/// </summary>
internal sealed class RaftReminderCatalog(RaftReminderTable table, TimeProvider time, IServiceProvider services)
    : IRaftReminderCatalog
{
    /// <summary>An import reads another table in this many parts, holding one part in memory at a time.</summary>
    private const uint SourceParts = 256;

    /// <inheritdoc/>
    public async IAsyncEnumerable<ReminderEntry> ExportAsync(
        IProgress<RaftExportProgress>? progress,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await foreach (var page in ReadPagesAsync(default, cancellationToken))
        {
            foreach (var record in page.Records)
            {
                yield return RangeReading.ToEntry(
                    page.Progress.Group,
                    record.GrainId,
                    record.StateName,
                    record.Payload
                );
            }

            progress?.Report(page.Progress);
        }
    }

    /// <inheritdoc/>
    public async Task<RaftExportProgress> BackupAsync(
        Stream destination,
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(destination);
        var groups = await table.GroupsAsync(cancellationToken);
        var backup = new BackupWriter(destination, RaftReminderTable.Family, groups.Length, time);
        return await backup.RunAsync(ReadPagesAsync, progress, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task<RaftImportProgress> RestoreAsync(
        Stream source,
        RaftImportMode mode,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(source);
        ImportRun.RequireDefined(mode);
        var backup = new BackupReader(source);
        await backup.CheckAsync(cancellationToken);
        var reminders = backup.ReadAsync(areReminders: true, cancellationToken);
        return await ImportRun.RunAsync(
            reminders,
            (record, stopping) => WriteAsync(record.GrainId, record.StateName, record.Payload, mode, stopping),
            progress,
            cancellationToken
        );
    }

    /// <inheritdoc/>
    public async Task<RaftImportProgress> ImportAsync(
        IAsyncEnumerable<ReminderEntry> reminders,
        RaftImportMode mode,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(reminders);
        ImportRun.RequireDefined(mode);
        return await ImportRun.RunAsync(
            reminders,
            (entry, stopping) => WriteAsync(entry.GrainId, entry.ReminderName, RowOf(entry), mode, stopping),
            progress,
            cancellationToken
        );

        static byte[] RowOf(ReminderEntry entry) => new ReminderRow(Guid.Empty, entry.StartAt, entry.Period).Encode();
    }

    /// <inheritdoc/>
    public async Task<RaftImportProgress> ImportAsync(
        IReminderTable source,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(source);
        if (ReferenceEquals(source, table))
        {
            throw new ArgumentException(
                "The reminders' source is the table that they would be copied to.",
                nameof(source)
            );
        }

        // Orleans starts only the table that the silo uses, so any other source is started here.
        if (!ReferenceEquals(source, services.GetRequiredService<IReminderTable>()))
        {
            await source.StartAsync(cancellationToken);
        }

        // Keeps reminders that exist here: they may have been changed since an earlier import.
        return await ImportAsync(
            ReadAsync(source, cancellationToken),
            RaftImportMode.RestoreCleared,
            progress,
            cancellationToken
        );
    }

    // Every attempt sends the same command, so a retry recognizes an earlier attempt's write by its ETag.
    private async Task<ImportOutcome> WriteAsync(
        GrainId grain,
        string name,
        ReadOnlyMemory<byte> row,
        RaftImportMode mode,
        CancellationToken cancellationToken
    )
    {
        var command = new ReminderCommand(
            mode is RaftImportMode.Replace ? ReminderCommandKind.Upsert : ReminderCommandKind.Add,
            ReminderKey.Create(grain, name),
            ReminderRow.WithETag(row, Guid.NewGuid())
        );
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var verdict = await table.DecideAsync(grain, command, cancellationToken);
                return verdict is ReminderVerdict.Done ? ImportOutcome.Written : ImportOutcome.Kept;
            }
            catch (OutcomeUnknownException) when (attempt < ImportRun.MaxAttempts)
            {
                // Written or not: the next attempt finds out.
            }
        }
    }

    private async IAsyncEnumerable<ReminderEntry> ReadAsync(
        IReminderTable source,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        const uint Step = uint.MaxValue / SourceParts + 1;

        // Orleans' databases keep the grains' ids as text.
        var texts = new GrainIdTexts(services.GetService<IClusterManifestProvider>());
        for (uint part = 0; part < SourceParts; part++)
        {
            // The last part ends where the ring does, at 0.
            var rows = await source.ReadRows(part * Step, unchecked((part + 1) * Step), cancellationToken);
            foreach (var entry in rows.Reminders)
            {
                entry.GrainId = texts.Restore(entry.GrainId);
                yield return entry;
            }
        }
    }

    // Reads the groups in order, skipping those that are done. Each group is read as of one log index.
    private async IAsyncEnumerable<RecordsPage> ReadPagesAsync(
        RaftExportProgress before,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var groups = await table.GroupsAsync(cancellationToken);
        var (done, reminders, bytes) = (before.GroupsDone, before.States, before.Bytes);
        foreach (var group in groups.Skip(done))
        {
            var pages = RangeReading.ReadPagesAsync(
                (IReplicaReads)group,
                KeyRange.Of(0, 0),
                isExport: true,
                cancellationToken
            );
            await foreach (var page in pages.OneAheadAsync())
            {
                var records = new List<RaftStateRecord>(page.Rows.Count);
                foreach (var (key, row) in page.Rows)
                {
                    var (grain, name) = ReminderKey.Parse(key);
                    records.Add(new RaftStateRecord(grain, name, default(SerializerMark), row));
                    bytes += row.Length;
                }

                reminders += records.Count;
                done += page.IsLast ? 1 : 0;
                yield return new RecordsPage(
                    records,
                    page.IsLast,
                    new RaftExportProgress(group.Id, page.Index, done, groups.Length, reminders, bytes)
                );
            }
        }
    }
}
