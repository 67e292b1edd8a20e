namespace Orleans.Raft.Storage.Engine;

internal sealed partial class RocksStateStore : IBulkLoadStore
{
    // RocksDB ignores files with such names.
    private const string LoadPrefix = "incoming-";

    public IBulkLoad BeginLoad(long generation) => new RocksBulkLoad(this, generation);

    /// <summary>Deletes the files of loads that a crash has interrupted. Call it with the database's lock.</summary>
    private static void DeleteUnfinishedLoads(string path) =>
        Array.ForEach(EngineOwnedFiles.OfState(path, LoadPrefix + "*"), File.Delete);

    // Each name is used once. One that could not be deleted is still a link to a file of the database.
    private TableFiles NewTableFiles() =>
        new(_database, _handles.Options, () =>
            Path.Combine(_path, $"{LoadPrefix}{Interlocked.Increment(ref _loadedFiles)}.tmp")
        );

    /// <summary>
    /// Writes sorted rows into table files, and hands each finished file to the database. No other key lies in a new
    /// generation's range, so RocksDB usually puts the files into its last level. The rows are then written once: they
    /// pass neither the memtable nor level 0, and leave no work for compactions.
    /// </summary>
    private sealed class RocksBulkLoad(RocksStateStore store, long generation) : IBulkLoad
    {
        private readonly TableFiles _files = store.NewTableFiles();
        private byte[] _key = new byte[ShortKey];
        private bool _hasBegun;

        public async Task<bool> TryAddAsync(
            IReadOnlyList<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> rows,
            bool isLast
        )
        {
            if (!_hasBegun)
            {
                // A deletion of the generation that is still pending would take the loaded rows with it.
                _hasBegun = true;
                await store._overlay.DrainAsync().ConfigureAwait(false);
            }

            // Blocks for as long as the disk takes, so it gets its own thread instead of a pool thread.
            return await Platform.Current.RunOnOwnThread(() => TryAdd(rows, isLast)).ConfigureAwait(false);
        }

        public void Dispose() => _files.Dispose();

        private bool TryAdd(IReadOnlyList<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> rows, bool isLast)
        {
            using var use = store._gate.Enter();
            try
            {
                foreach (var (key, value) in rows)
                {
                    Put(key.Span, value.Span);
                    if (_files.Bytes >= store._fileBytes)
                    {
                        Ingest();
                    }
                }

                if (isLast && _files.Bytes > 0)
                {
                    Ingest();
                }

                return true;
            }
            catch (RocksDbException e) when (store.MayGetRoom(e))
            {
                Dispose();
                return false;
            }
            catch (RocksDbException e)
            {
                throw store.Fail(e);
            }
        }

        private void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
        {
            var length = StateKeys.PrefixSize + key.Length;
            if (_key.Length < length)
            {
                _key = new byte[length];
            }

            StateKeys.WriteRow(_key, generation, key);
            _files.Put(_key.AsSpan(0, length), value);
        }

        private void Ingest()
        {
            _files.Cut();
            using var writing = store._gaps.BeginWrite();
            writing.Forget(generation);
            _files.Ingest();
        }
    }
}
