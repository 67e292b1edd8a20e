using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Finds damage within files, which a check of their lengths does not. The silo that has made the latest check reads
/// each kept backup once in each <see cref="Configuration.RaftBackupOptions.VerifyInterval"/>, one after another and at
/// a limited rate.
/// </summary>
/// <param name="silo">This silo.</param>
/// <param name="verify">Verifies a backup as for an operator, and records the result.</param>
internal sealed class BackupVerifier(
    BackupContext silo,
    Func<IRaftBackupSink, string, BackupKeys?, CancellationToken, Task> verify
)
{
    // Opening a file counts as reading so much, which allows 50 files per second.
    private const long BytesPerFile = Pacer.ReadBytesPerSecond / 50;

    // The backups that could not be read, such as archived ones, and when that was tried.
    private readonly Dictionary<string, DateTimeOffset> _failed = [];

    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            CheckScheduler.IntervalOf(silo.Options),
            silo.Time,
            VerifyDueAsync,
            exception => BackupEvents.LogNotScheduled(silo.Logger, exception),
            stopping
        );

    private async Task VerifyDueAsync(CancellationToken stopping)
    {
        foreach (var name in _failed.Where(one => IsOld(one.Value)).Select(static one => one.Key).ToArray())
        {
            _failed.Remove(name);
        }

        foreach (
            var name in silo
                .MetadataStore.Known.CheckOrNone.Kept.OrderBy(static one => one.Verified)
                .Select(static one => one.Name)
        )
        {
            var metadata = silo.MetadataStore.Known;
            if (metadata.Check?.Lease?.Silo != silo.Name || metadata.Check.Find(name) is not { } kept || !IsDue(kept))
            {
                continue;
            }

            try
            {
                await verify(
                    new PacedSink(silo.RequireSink(), silo.Pacer),
                    name,
                    kept.Keys is null ? null : silo.Keys,
                    stopping
                );
            }
            catch (Exception exception) when (!stopping.IsCancellationRequested)
            {
                _failed[name] = silo.Time.GetUtcNow();
                BackupEvents.LogNotVerified(silo.Logger, exception, name);
            }
        }
    }

    // A backup that has failed a verification is read again too, since it may have been repaired.
    private bool IsDue(RetainedBackup kept) =>
        kept is { Fault: null, Refusal: null, Retired: not ChainDeletion.All }
        && kept.Silo == silo.Name
        && !_failed.ContainsKey(kept.Name)
        && (kept.Verified is not { } verified || IsOld(verified));

    private bool IsOld(DateTimeOffset time) => (silo.Time.GetUtcNow() - time).Duration() >= silo.Options.VerifyInterval;

    /// <summary>Reads from another sink, slowly.</summary>
    private sealed class PacedSink(IRaftBackupSink sink, Pacer pacer) : IRaftBackupSink
    {
        public async Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
        {
            await pacer.ReadAsync(BytesPerFile, isUrgent: false, cancellationToken);
            return await sink.OpenReadAsync(backup, file, cancellationToken) is { } stream
                ? new PacedStream(stream, pacer)
                : null;
        }

        public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
            sink.ListAsync(cancellationToken);

        public Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public override string? ToString() => sink.ToString();
    }

    private sealed class PacedStream(Stream source, Pacer pacer) : ForwardStream
    {
        public override async ValueTask<int> ReadAsync(
            Memory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            var read = await source.ReadAsync(buffer, cancellationToken);
            await pacer.ReadAsync(read, isUrgent: false, cancellationToken);
            return read;
        }

        protected override void Dispose(bool disposing)
        {
            source.Dispose();
            base.Dispose(disposing);
        }
    }
}
