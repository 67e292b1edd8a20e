using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Writes ascending keys into table files beside a database, which then takes them in, all or none.</summary>
/// <param name="database">The database.</param>
/// <param name="options">Its options.</param>
/// <param name="newPath">Gives the path of a further file.</param>
internal sealed class TableFiles(RocksDb database, RocksOptions options, Func<string> newPath) : IDisposable
{
    // In small pieces, so that the log's fsyncs don't queue behind a whole file.
    private const long SyncEvery = 1 << 20;

    private readonly List<string> _files = [];
    private nint _writer;

    /// <summary>The bytes of the keys and values since the last <see cref="Ingest()"/>.</summary>
    public long Bytes { get; private set; }

    public int Count => _files.Count;

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        rocksdb_sstfilewriter_put(Open(), key, key.Length, value, value.Length, out var error);
        Check(error);
        Bytes += key.Length + value.Length;
    }

    public void Delete(ReadOnlySpan<byte> key)
    {
        rocksdb_sstfilewriter_delete(Open(), key, key.Length, out var error);
        Check(error);
        Bytes += key.Length;
    }

    /// <summary>Ends the current file, so that the next key begins another.</summary>
    public void Cut()
    {
        if (_writer != 0)
        {
            rocksdb_sstfilewriter_finish(_writer, out var error);
            Check(error);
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

    private nint Open()
    {
        if (_writer == 0)
        {
            var files = rocksdb_envoptions_create();
            rocksdb_envoptions_set_bytes_per_sync(files, SyncEvery);
            _writer = rocksdb_sstfilewriter_create(files, options);
            rocksdb_envoptions_destroy(files);
            _files.Add(newPath());
            rocksdb_sstfilewriter_open(_writer, _files[^1], out var error);
            Check(error);
        }

        return _writer;
    }

    private void Close()
    {
        if (_writer != 0)
        {
            rocksdb_sstfilewriter_destroy(_writer);
            _writer = 0;
        }
    }

    private void Ingest(bool byLink)
    {
        using var paths = new NativeTexts(_files);
        var settings = rocksdb_ingestexternalfileoptions_create();
        rocksdb_ingestexternalfileoptions_set_move_files(settings, Convert.ToByte(byLink));
        rocksdb_ingest_external_file(database.Handle, paths.Pointers, _files.Count, settings, out var error);
        rocksdb_ingestexternalfileoptions_destroy(settings);
        Check(error);
    }
}
