using System.Text;
using RocksDbSharp;

namespace Orleans.Raft.Storage.Engine;

internal sealed partial class RocksStateStore : IBulkLoadStore
{
    // RocksDB ignores files with such names.
    private const string LoadPrefix = "incoming-";

    public IBulkLoad BeginLoad(long generation) => new RocksBulkLoad(this, generation);

    /// <summary>Deletes the files of loads that a crash has interrupted. Call it with the database's lock.</summary>
    private static void DeleteUnfinishedLoads(string path) =>
        Array.ForEach(EngineOwnedFiles.OfState(path, LoadPrefix + "*"), File.Delete);

    /// <summary>
    /// Writes sorted rows into table files, and hands each finished file to the database. No other key lies in a new
    /// generation's range, so RocksDB usually puts the files into its last level. The rows are then written once: they
    /// pass neither the memtable nor level 0, and leave no work for compactions.
    /// </summary>
    private sealed class RocksBulkLoad(RocksStateStore store, long generation) : IBulkLoad
    {
        // In small pieces, so that the log's fsyncs don't queue behind a whole file.
        private const ulong SyncEvery = 1 << 20;

        private readonly string _file = Path.Combine(store._path, $"{LoadPrefix}{generation}.tmp");
        private nint _writer;
        private byte[] _key = new byte[ShortKey];
        private long _bytes;
        private bool _hasBegun;

        // The binding would pass a string in Windows' code page, and RocksDB reads UTF-8 everywhere.
        private byte[] NativePath => Encoding.UTF8.GetBytes(_file + '\0');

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

        public void Dispose()
        {
            if (_writer == 0)
            {
                return;
            }

            Native.Instance.rocksdb_sstfilewriter_destroy(_writer);
            _writer = 0;
            try
            {
                File.Delete(_file);
            }
            catch (Exception e) when (e is System.IO.IOException or UnauthorizedAccessException)
            {
                // The next opening deletes it.
            }
        }

        private bool TryAdd(IReadOnlyList<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> rows, bool isLast)
        {
            using var use = store._gate.Enter();
            try
            {
                foreach (var (key, value) in rows)
                {
                    Put(key.Span, value.Span);
                    if (_bytes >= store._fileBytes)
                    {
                        Ingest();
                    }
                }

                if (isLast && _writer != 0)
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

        private unsafe void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
        {
            if (_writer == 0)
            {
                var files = new EnvOptions();
                Native.Instance.rocksdb_envoptions_set_bytes_per_sync(files.Handle, SyncEvery);
                _writer = Native.Instance.rocksdb_sstfilewriter_create(files.Handle, store._handles.Options.Handle);
                GC.KeepAlive(files);
                fixed (byte* file = NativePath)
                {
                    Native.Instance.rocksdb_sstfilewriter_open(_writer, (nint)file);
                }
            }

            var length = StateKeys.PrefixSize + key.Length;
            _key = _key.Length < length ? new byte[length] : _key;
            StateKeys.WriteRow(_key, generation, key);
            fixed (
                byte* keyBytes = _key,
                    valueBytes = value
            )
            {
                Native.Instance.rocksdb_sstfilewriter_put(
                    _writer,
                    (nint)keyBytes,
                    (nuint)length,
                    (nint)valueBytes,
                    (nuint)value.Length
                );
            }

            _bytes += length + value.Length;
        }

        // RocksDB syncs the file and its manifest before it returns.
        private void Ingest()
        {
            Native.Instance.rocksdb_sstfilewriter_finish(_writer);
            try
            {
                Ingest(byLink: true);
            }
            catch (RocksDbException e)
                when (e.Message.Contains("while link file", StringComparison.Ordinal)
                    || e.Message.Contains("Failed to link", StringComparison.Ordinal)
                )
            {
                // The file system has no hard links. The second text is that on Windows.
                Ingest(byLink: false);
            }

            _bytes = 0;
            Dispose();
        }

        private unsafe void Ingest(bool byLink)
        {
            using var writing = store._gaps.BeginWrite();
            writing.Forget(generation);
            var options = new IngestExternalFileOptions().SetMoveFiles(byLink);
            fixed (byte* file = NativePath)
            {
                Native.Instance.rocksdb_ingest_external_file(
                    store._database.Handle,
                    new[] { (nint)file },
                    (nuint)1,
                    options.Handle
                );
            }

            GC.KeepAlive(options);
        }
    }
}
