using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// Backups store reminders in the same records as grain states: the reminder's name is the state name, and its row is
/// the payload. The provider name in the backup tells the two kinds apart.
/// </summary>
internal sealed class RaftReminderCatalog(
    [FromKeyedServices(RaftReminderTable.Family)] RowFamily rows,
    TimeProvider time,
    IServiceProvider services
) : IRaftReminderCatalog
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
                yield return RaftReminderTable.ToEntry(record.GrainId, record.StateName, record.Payload);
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
        var groups = (await rows.OwnersAsync(cancellationToken)).Family.Groups;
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
        Func<GrainId, bool>? isErased = null;
        return await ImportRun.RunAsync(ReadRecordsAsync(), RestoreOneAsync, progress, cancellationToken);

        // The file's time is known once its first record has been read.
        async IAsyncEnumerable<RaftStateRecord> ReadRecordsAsync()
        {
            var finder = ClusterMetadataStore.Of(services) is null ? null : services.GetService<IErasureFinder>();
            await foreach (var record in backup.ReadAsync(RaftReminderTable.Family, cancellationToken))
            {
                if (finder is not null)
                {
                    isErased ??= await finder.FindErasedAsync(
                        RaftReminderTable.Family,
                        backup.Begun,
                        cancellationToken
                    );
                }

                yield return record;
            }
        }

        Task<ImportOutcome> RestoreOneAsync(RaftStateRecord record, CancellationToken stopping) =>
            isErased?.Invoke(record.GrainId) is true
                ? Task.FromResult(ImportOutcome.Erased)
                : WriteAsync(record.GrainId, record.StateName, record.Payload, mode, stopping);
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
        if (ReferenceEquals(source, services.GetRequiredService<RaftReminderTable>()))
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

    /// <summary>A reminder as a backup has it.</summary>
    internal static RaftStateRecord RecordOf(Row row)
    {
        var (grain, name) = ReminderKey.Parse(row.Key);
        return new RaftStateRecord(grain, name, default(SerializerId), row.Value);
    }

    // Every attempt sends the same command, so a retry recognizes an earlier attempt's write by its ETag.
    internal async Task<ImportOutcome> WriteAsync(
        GrainId grain,
        string name,
        ReadOnlyMemory<byte> row,
        RaftImportMode mode,
        CancellationToken cancellationToken
    )
    {
        var command = new RowCommand(
            mode is RaftImportMode.Replace ? ReminderMachine.Upsert : ReminderMachine.Add,
            ReminderKey.Create(grain, name),
            ReminderRow.WithETag(row, Platform.Current.NewGuid())
        );
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var result = (await rows.ProposeAsync(command, cancellationToken)).Result;
                return result is RowResult.Done ? ImportOutcome.Written : ImportOutcome.Kept;
            }
            catch (OutcomeUnknownException) when (attempt < ImportRun.MaxAttempts)
            {
                // Written or not: the next attempt finds out.
            }
        }
    }

    /// <summary>All reminders of any table.</summary>
    internal async IAsyncEnumerable<ReminderEntry> ReadAsync(
        IReminderTable source,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        const uint Step = uint.MaxValue / SourceParts + 1;

        // Orleans' databases keep the grains' ids as text.
        var texts = new GrainIdParseRepair(services.GetService<IClusterManifestProvider>());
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

    private IAsyncEnumerable<RecordsPage> ReadPagesAsync(ExportPosition before, CancellationToken cancellationToken) =>
        rows.ExportAsync(before, RecordOf, cancellationToken);
}
