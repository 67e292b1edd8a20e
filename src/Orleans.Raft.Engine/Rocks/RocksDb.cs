using System.Globalization;
using System.Runtime.InteropServices;
using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>An open database. Its methods throw <see cref="RocksDbException"/>, and must not run while it closes.</summary>
internal sealed unsafe class RocksDb : IDisposable
{
    // RocksDB's number for a compaction that also rewrites each file of the last level.
    private const byte ForceLastLevel = 2;

    // These live as long as the process.
    private static readonly Lazy<RocksReadOptions> Reading = new(static () => new());
    private static readonly Lazy<nint> Writing = new(CreateWriteOptions);
    private static readonly Lazy<nint> Flushing = new(static () => CreateFlushOptions(waits: 1));
    private static readonly Lazy<nint> FlushingLater = new(static () => CreateFlushOptions(waits: 0));

    private nint _handle;

    private RocksDb(nint handle, nint error)
    {
        Check(error);
        _handle = handle;
    }

    public nint Handle => _handle != 0 ? _handle : throw new ObjectDisposedException(nameof(RocksDb));

    /// <summary>The number of the last change.</summary>
    public long LastSequence => rocksdb_get_latest_sequence_number(Handle);

    public static RocksDb Open(RocksOptions options, string path) =>
        new(rocksdb_open(options, path, out var error), error);

    public static RocksDb OpenReadOnly(RocksOptions options, string path) =>
        new(rocksdb_open_for_read_only(options, path, 0, out var error), error);

    public byte[]? Get(ReadOnlySpan<byte> key, RocksReadOptions? options = null)
    {
        var row = TakeRow(rocksdb_get_pinned(Handle, options ?? Reading.Value, key, key.Length, out var error));
        Check(error);
        return row;
    }

    /// <summary>Like <see cref="Get"/>, but returns false for a failure.</summary>
    public bool TryGet(ReadOnlySpan<byte> key, RocksReadOptions options, out byte[]? row)
    {
        row = TakeRow(rocksdb_get_pinned(Handle, options, key, key.Length, out var error));
        return error == 0 || TakeText(error) is null;
    }

    public RocksIterator NewIterator(RocksReadOptions? options = null) => new(this, options ?? Reading.Value);

    public RocksSnapshot CreateSnapshot() => new(this);

    /// <summary>Writes into memory only. It fails with "Result incomplete" where it would have to wait.</summary>
    public void Write(RocksBatch batch)
    {
        rocksdb_write(Handle, Writing.Value, batch.Handle, out var error);
        Check(error);
    }

    /// <inheritdoc cref="Write"/>
    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        using var batch = new RocksBatch();
        batch.Put(key, value);
        Write(batch);
    }

    public void Flush(bool waits = true)
    {
        rocksdb_flush(Handle, (waits ? Flushing : FlushingLater).Value, out var error);
        Check(error);
    }

    public long ReadNumber(string property)
    {
        var text = TakeText(rocksdb_property_value(Handle, property));
        if (text is null)
        {
            AwaitEndIfExiting();
            throw new RocksDbException($"Not found: RocksDB has no property {property}");
        }

        return long.Parse(text, CultureInfo.InvariantCulture);
    }

    /// <summary>Changes an option of the column family.</summary>
    public void SetOption(string name, long value)
    {
        using var names = new NativeTexts(name);
        using var values = new NativeTexts(value.ToString(CultureInfo.InvariantCulture));
        rocksdb_set_options(Handle, 1, names.Pointers, values.Pointers, out var error);
        Check(error);
    }

    /// <summary>Changes options of the whole database.</summary>
    public void SetDatabaseOptions(string[] names, long[] values)
    {
        using var keys = new NativeTexts(names);
        using var texts = new NativeTexts(values.Select(static value => value.ToString(CultureInfo.InvariantCulture)));
        rocksdb_set_db_options(Handle, names.Length, keys.Pointers, texts.Pointers, out var error);
        Check(error);
    }

    /// <summary>The bytes of the files between two keys, roughly; 0 if that is not known.</summary>
    public long Measure(ReadOnlySpan<byte> first, ReadOnlySpan<byte> end)
    {
        fixed (
            byte* from = first,
                to = end
        )
        {
            var starts = from;
            var ends = to;
            rocksdb_approximate_sizes(
                Handle,
                1,
                &starts,
                first.Length,
                &ends,
                end.Length,
                out var bytes,
                out var error
            );
            return TakeText(error) is null ? bytes : 0;
        }
    }

    /// <summary>
    /// Compacts a range, or with null keys all. It reports no error: RocksDB keeps that, and fails the next write with it.
    /// </summary>
    public void Compact(byte[]? first = null, byte[]? end = null, bool rewritesAll = false)
    {
        var settings = rocksdb_compactoptions_create();

        // Otherwise it first waits for other compactions, which can't be aborted and never end on a full disk.
        rocksdb_compactoptions_set_allow_write_stall(settings, 1);
        if (rewritesAll)
        {
            rocksdb_compactoptions_set_bottommost_level_compaction(settings, ForceLastLevel);
        }

        rocksdb_compact_range_opt(Handle, settings, first, first?.Length ?? 0, end, end?.Length ?? 0);
        rocksdb_compactoptions_destroy(settings);
    }

    /// <summary>Aborts the running <see cref="Compact"/>, and all later ones.</summary>
    public void EndCompactions() => rocksdb_disable_manual_compaction(Handle);

    public RocksFile[] ListFiles()
    {
        var list = rocksdb_livefiles(Handle);
        try
        {
            var files = new RocksFile[rocksdb_livefiles_count(list)];
            for (var at = 0; at < files.Length; at++)
            {
                files[at] = new(
                    Path.GetFileName(Marshal.PtrToStringUTF8(rocksdb_livefiles_name(list, at)))!,
                    rocksdb_livefiles_level(list, at),
                    rocksdb_livefiles_size(list, at),
                    rocksdb_livefiles_entries(list, at),
                    new ReadOnlySpan<byte>(
                        rocksdb_livefiles_smallestkey(list, at, out var length),
                        (int)length
                    ).ToArray()
                );
            }

            return files;
        }
        finally
        {
            rocksdb_livefiles_destroy(list);
        }
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _handle, 0) is not 0 and var handle)
        {
            rocksdb_close(handle);
        }
    }

    private static byte[]? TakeRow(nint slice)
    {
        if (slice == 0)
        {
            return null;
        }

        try
        {
            return new ReadOnlySpan<byte>(rocksdb_pinnableslice_value(slice, out var length), (int)length).ToArray();
        }
        finally
        {
            rocksdb_pinnableslice_destroy(slice);
        }
    }

    private static nint CreateWriteOptions()
    {
        var options = rocksdb_writeoptions_create();
        rocksdb_writeoptions_disable_WAL(options, 1);
        rocksdb_writeoptions_set_no_slowdown(options, 1);
        return options;
    }

    private static nint CreateFlushOptions(byte waits)
    {
        var options = rocksdb_flushoptions_create();
        rocksdb_flushoptions_set_wait(options, waits);

        // Otherwise a flush waits for compaction, which never finishes on a full disk.
        rocksdb_flushoptions_set_allow_write_stall(options, 1);
        return options;
    }
}

/// <summary>A file of rows.</summary>
internal sealed record RocksFile(string Name, int Level, long Bytes, long Entries, byte[] FirstKey);

/// <summary>A database at one moment. It must be disposed before the database closes.</summary>
/// <param name="database">The database.</param>
internal sealed class RocksSnapshot(RocksDb database) : IDisposable
{
    private nint _handle = rocksdb_create_snapshot(database.Handle);

    public nint Handle => _handle;

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _handle, 0) is not 0 and var handle)
        {
            rocksdb_release_snapshot(database.Handle, handle);
        }
    }
}
