namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Replaces all files of the state store, so that no byte of a deleted or overwritten row is left
/// (docs/safety/data.md#rewritten-files).
/// </summary>
/// <remarks>
/// A compaction of all levels drops such rows, except those that an older snapshot shows, so it waits for these first.
/// RocksDB's manifest has the first and last key of every file that it has ever listed, and the key of an index entry
/// is content, so the manifest is replaced too. RocksDB reports no error of these steps, so the directory is looked at.
/// </remarks>
internal sealed partial class RocksStateStore
{
    private static readonly TimeSpan ReaderLimit = TimeSpan.FromMinutes(1);

    /// <summary>Rewrites the files as of the call.</summary>
    /// <exception cref="IOException">There is no room, or a reader still needs the old rows.</exception>
    public async Task RewriteAsync(CancellationToken cancellationToken)
    {
        await FlushAsync(cancellationToken).ConfigureAwait(false);
        var flushed = WithDatabase(() => _database.LastSequence);
        await AwaitReadersAsync(
                () =>
                    ReadNumber("rocksdb.num-snapshots") == 0
                    || ReadNumber("rocksdb.oldest-snapshot-sequence") >= flushed,
                cancellationToken
            )
            .ConfigureAwait(false);
        var old = WithDatabase(ListTables);
        await _reclaimer.CompactAllAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        if (WithDatabase(ListTables).Intersect(old).FirstOrDefault() is { } kept)
        {
            throw new IOException($"{kept} was not rewritten. Check the disk and its free space.");
        }

        var manifests = EngineOwnedFiles.OfState(_path, "MANIFEST-*");
        await ReplaceManifestAsync(cancellationToken).ConfigureAwait(false);
        string[] files = [.. EngineOwnedFiles.OfState(_path, "*.sst"), .. manifests];
        await AwaitReadersAsync(() => files.Except(ListTables()).All(EngineDirectory.IsGone), cancellationToken)
            .ConfigureAwait(false);

        // Earlier releases have let RocksDB log the keys at which compactions pause.
        Array.ForEach(EngineOwnedFiles.OfState(_path, "LOG.old.*"), File.Delete);
    }

    // A flush changes the manifest, which is replaced if it exceeds its limit.
    private async Task ReplaceManifestAsync(CancellationToken cancellationToken)
    {
        try
        {
            LimitManifest(bytes: 1, growthPercent: 0);
            using (_gate.Enter())
            {
                _database.Put(StateKeys.Owner, _database.Get(StateKeys.Owner));
            }

            await FlushAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            LimitManifest(RocksHandles.ManifestBytes, RocksHandles.ManifestGrowthPercent);
        }
    }

    private void LimitManifest(long bytes, int growthPercent)
    {
        using var use = _gate.Enter();
        _database.SetDatabaseOptions(["max_manifest_file_size", "max_manifest_space_amp_pct"], [bytes, growthPercent]);
    }

    private async Task AwaitReadersAsync(Func<bool> areGone, CancellationToken cancellationToken)
    {
        var limit = Deadline.After(ReaderLimit, TimeProvider.System);
        if (!await limit.UntilAsync(() => WithDatabase(areGone), RoomPause, cancellationToken).ConfigureAwait(false))
        {
            throw new IOException($"{_path}: a backup, an export or a new replica is still reading the old files.");
        }
    }

    private T WithDatabase<T>(Func<T> read)
    {
        using var use = _gate.Enter();
        return read();
    }
}
