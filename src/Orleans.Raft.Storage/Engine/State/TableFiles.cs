using System.Text;
using RocksDbSharp;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Writes ascending keys into table files beside a database, which then takes them in, all or none.</summary>
/// <param name="database">The database.</param>
/// <param name="options">Its options.</param>
/// <param name="newPath">Gives the path of a further file.</param>
internal sealed class TableFiles(RocksDb database, DbOptions options, Func<string> newPath) : IDisposable
{
    // In small pieces, so that the log's fsyncs don't queue behind a whole file.
    private const ulong SyncEvery = 1 << 20;

    private readonly List<string> _files = [];
    private nint _writer;

    /// <summary>The bytes of the keys and values since the last <see cref="Ingest()"/>.</summary>
    public long Bytes { get; private set; }

    public int Count => _files.Count;

    public unsafe void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        fixed (
            byte* keyBytes = key,
                valueBytes = value
        )
        {
            Native.Instance.rocksdb_sstfilewriter_put(
                Open(),
                (nint)keyBytes,
                (nuint)key.Length,
                (nint)valueBytes,
                (nuint)value.Length
            );
        }

        Bytes += key.Length + value.Length;
    }

    public unsafe void Delete(ReadOnlySpan<byte> key)
    {
        fixed (byte* keyBytes = key)
        {
            Native.Instance.rocksdb_sstfilewriter_delete(Open(), (nint)keyBytes, (nuint)key.Length);
        }

        Bytes += key.Length;
    }

    /// <summary>Ends the current file, so that the next key begins another.</summary>
    public void Cut()
    {
        if (_writer != 0)
        {
            Native.Instance.rocksdb_sstfilewriter_finish(_writer);
            Close();
        }
    }

    /// <summary>Hands the files to the database, which syncs them and its manifest before it returns.</summary>
    public void Ingest()
    {
        Cut();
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

        Dispose();
    }

    /// <summary>Deletes the files. Further keys may follow.</summary>
    public void Dispose()
    {
        Close();
        try
        {
            _files.ForEach(File.Delete);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next opening of the store deletes them.
        }

        _files.Clear();
        Bytes = 0;
    }

    // The binding would pass a string in Windows' code page, and RocksDB reads UTF-8 everywhere.
    private static byte[] NativePathOf(string path) => Encoding.UTF8.GetBytes(path + '\0');

    private unsafe nint Open()
    {
        if (_writer == 0)
        {
            var files = new EnvOptions();
            Native.Instance.rocksdb_envoptions_set_bytes_per_sync(files.Handle, SyncEvery);
            _writer = Native.Instance.rocksdb_sstfilewriter_create(files.Handle, options.Handle);
            GC.KeepAlive(files);
            _files.Add(newPath());
            fixed (byte* file = NativePathOf(_files[^1]))
            {
                Native.Instance.rocksdb_sstfilewriter_open(_writer, (nint)file);
            }
        }

        return _writer;
    }

    private void Close()
    {
        if (_writer != 0)
        {
            Native.Instance.rocksdb_sstfilewriter_destroy(_writer);
            _writer = 0;
        }
    }

    private unsafe void Ingest(bool byLink)
    {
        var paths = _files.ConvertAll(NativePathOf);
        var settings = new IngestExternalFileOptions().SetMoveFiles(byLink);
        fixed (byte* first = paths.SelectMany(static path => path).ToArray())
        {
            var starts = new nint[paths.Count];
            for (var at = 0; at < starts.Length; at++)
            {
                starts[at] = at == 0 ? (nint)first : starts[at - 1] + paths[at - 1].Length;
            }

            Native.Instance.rocksdb_ingest_external_file(
                database.Handle,
                starts,
                (nuint)starts.Length,
                settings.Handle
            );
        }

        GC.KeepAlive(settings);
    }
}
