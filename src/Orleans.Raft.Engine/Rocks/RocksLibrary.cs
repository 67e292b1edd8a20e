using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The functions of RocksDB's C interface that the state store uses. The managed binding in RocksDB's package is left
/// out: it compiles stubs for all 1,800 functions at each start, and searches the current directory for the library.
/// </summary>
/// <remarks>A function reports a failure as a text in <c>error</c>, which the caller must free.</remarks>
internal static unsafe partial class RocksLibrary
{
    private const string Name = "rocksdb";

    private static readonly Lazy<nint> Loaded = new(Load);

    private static volatile bool _isExiting;

    static RocksLibrary()
    {
        NativeLibrary.SetDllImportResolver(typeof(RocksLibrary).Assembly, static (name, _, _) =>
            name is Name ? Loaded.Value : 0
        );
        AppDomain.CurrentDomain.ProcessExit += static (_, _) => _isExiting = true;
    }

    /// <summary>
    /// For a thread that finds one of the library's static tables empty. The exit of a process destroys them after all
    /// managed handlers, while background threads still run. Such a thread must neither act on that nor throw, so it
    /// waits for the moment that is left. The log has all that was acknowledged.
    /// </summary>
    public static void AwaitEndIfExiting()
    {
        if (_isExiting)
        {
            Thread.Sleep(Timeout.Infinite);
        }
    }

    /// <summary>Loads the library unless it is loaded already.</summary>
    /// <exception cref="IOException">It can't be loaded.</exception>
    public static void EnsureLoaded() => _ = Loaded.Value;

    /// <summary>Throws the failure that a function has reported, if there is one.</summary>
    public static void Check(nint error)
    {
        if (error != 0)
        {
            throw new RocksDbException(TakeText(error)!);
        }
    }

    /// <summary>Reads a text that RocksDB has allocated, and frees it.</summary>
    public static string? TakeText(nint text)
    {
        var copy = Marshal.PtrToStringUTF8(text);
        rocksdb_free(text);
        return copy;
    }

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial nint rocksdb_open(RocksOptions options, string path, out nint error);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial nint rocksdb_open_for_read_only(
        RocksOptions options,
        string path,
        byte refusesLog,
        out nint error
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_close(nint db);

    [LibraryImport(Name)]
    public static partial void rocksdb_free(nint memory);

    [LibraryImport(Name)]
    public static partial nint rocksdb_get_pinned(
        nint db,
        RocksReadOptions options,
        ReadOnlySpan<byte> key,
        nint length,
        out nint error
    );

    [LibraryImport(Name)]
    [SuppressGCTransition]
    public static partial byte* rocksdb_pinnableslice_value(nint slice, out nint length);

    [LibraryImport(Name)]
    public static partial void rocksdb_pinnableslice_destroy(nint slice);

    [LibraryImport(Name)]
    public static partial void rocksdb_write(nint db, nint options, nint batch, out nint error);

    [LibraryImport(Name)]
    public static partial void rocksdb_flush(nint db, nint options, out nint error);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial nint rocksdb_property_value(nint db, string name);

    [LibraryImport(Name)]
    public static partial void rocksdb_set_options(
        nint db,
        int count,
        ReadOnlySpan<nint> names,
        ReadOnlySpan<nint> values,
        out nint error
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_set_db_options(
        nint db,
        int count,
        ReadOnlySpan<nint> names,
        ReadOnlySpan<nint> values,
        out nint error
    );

    [LibraryImport(Name)]
    public static partial nint rocksdb_create_snapshot(nint db);

    [LibraryImport(Name)]
    public static partial void rocksdb_release_snapshot(nint db, nint snapshot);

    [LibraryImport(Name)]
    public static partial long rocksdb_get_latest_sequence_number(nint db);

    [LibraryImport(Name)]
    public static partial void rocksdb_approximate_sizes(
        nint db,
        int ranges,
        byte** first,
        in nint firstLength,
        byte** end,
        in nint endLength,
        out long bytes,
        out nint error
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_compact_range_opt(
        nint db,
        nint options,
        byte[]? first,
        nint firstLength,
        byte[]? end,
        nint endLength
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_disable_manual_compaction(nint db);

    [LibraryImport(Name)]
    public static partial void rocksdb_ingest_external_file(
        nint db,
        ReadOnlySpan<nint> paths,
        nint count,
        nint options,
        out nint error
    );

    [LibraryImport(Name)]
    public static partial nint rocksdb_create_iterator(nint db, RocksReadOptions options);

    [LibraryImport(Name)]
    public static partial void rocksdb_iter_destroy(nint iterator);

    [LibraryImport(Name)]
    [SuppressGCTransition]
    public static partial byte rocksdb_iter_valid(nint iterator);

    [LibraryImport(Name)]
    public static partial void rocksdb_iter_seek(nint iterator, ReadOnlySpan<byte> key, nint length);

    [LibraryImport(Name)]
    public static partial void rocksdb_iter_seek_to_last(nint iterator);

    [LibraryImport(Name)]
    public static partial void rocksdb_iter_next(nint iterator);

    [LibraryImport(Name)]
    public static partial void rocksdb_iter_prev(nint iterator);

    [LibraryImport(Name)]
    [SuppressGCTransition]
    public static partial byte* rocksdb_iter_key(nint iterator, out nint length);

    [LibraryImport(Name)]
    [SuppressGCTransition]
    public static partial byte* rocksdb_iter_value(nint iterator, out nint length);

    [LibraryImport(Name)]
    public static partial void rocksdb_iter_get_error(nint iterator, out nint error);

    [LibraryImport(Name)]
    public static partial nint rocksdb_writebatch_create();

    [LibraryImport(Name)]
    public static partial void rocksdb_writebatch_destroy(nint batch);

    [LibraryImport(Name)]
    public static partial void rocksdb_writebatch_put(
        nint batch,
        ReadOnlySpan<byte> key,
        nint keyLength,
        ReadOnlySpan<byte> value,
        nint valueLength
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_writebatch_delete(nint batch, ReadOnlySpan<byte> key, nint length);

    [LibraryImport(Name)]
    public static partial void rocksdb_writebatch_delete_range(
        nint batch,
        ReadOnlySpan<byte> first,
        nint firstLength,
        ReadOnlySpan<byte> end,
        nint endLength
    );

    [LibraryImport(Name)]
    public static partial nint rocksdb_writebatch_data(nint batch, out nint length);

    [LibraryImport(Name)]
    public static partial nint rocksdb_livefiles(nint db);

    [LibraryImport(Name)]
    public static partial int rocksdb_livefiles_count(nint files);

    [LibraryImport(Name)]
    public static partial nint rocksdb_livefiles_name(nint files, int at);

    [LibraryImport(Name)]
    public static partial int rocksdb_livefiles_level(nint files, int at);

    [LibraryImport(Name)]
    public static partial nint rocksdb_livefiles_size(nint files, int at);

    [LibraryImport(Name)]
    public static partial long rocksdb_livefiles_entries(nint files, int at);

    [LibraryImport(Name)]
    public static partial byte* rocksdb_livefiles_smallestkey(nint files, int at, out nint length);

    [LibraryImport(Name)]
    public static partial void rocksdb_livefiles_destroy(nint files);

    [LibraryImport(Name)]
    public static partial nint rocksdb_sstfilewriter_create(nint fileOptions, RocksOptions options);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial void rocksdb_sstfilewriter_open(nint writer, string path, out nint error);

    [LibraryImport(Name)]
    public static partial void rocksdb_sstfilewriter_put(
        nint writer,
        ReadOnlySpan<byte> key,
        nint keyLength,
        ReadOnlySpan<byte> value,
        nint valueLength,
        out nint error
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_sstfilewriter_delete(
        nint writer,
        ReadOnlySpan<byte> key,
        nint length,
        out nint error
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_sstfilewriter_finish(nint writer, out nint error);

    [LibraryImport(Name)]
    public static partial void rocksdb_sstfilewriter_destroy(nint writer);

    [LibraryImport(Name)]
    public static partial nint rocksdb_options_create();

    [LibraryImport(Name)]
    public static partial void rocksdb_options_destroy(nint options);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial void rocksdb_get_options_from_string(
        RocksOptions options,
        string changes,
        RocksOptions changed,
        out nint error
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_options_set_block_based_table_factory(RocksOptions options, nint table);

    [LibraryImport(Name)]
    public static partial void rocksdb_options_set_ratelimiter(RocksOptions options, nint limiter);

    [LibraryImport(Name)]
    public static partial void rocksdb_options_set_write_buffer_manager(RocksOptions options, nint manager);

    [LibraryImport(Name)]
    public static partial void rocksdb_options_add_eventlistener(RocksOptions options, nint listener);

    [LibraryImport(Name)]
    public static partial nint rocksdb_block_based_options_create();

    [LibraryImport(Name)]
    public static partial void rocksdb_block_based_options_set_block_cache(nint table, nint cache);

    [LibraryImport(Name)]
    public static partial void rocksdb_block_based_options_destroy(nint table);

    [LibraryImport(Name)]
    public static partial nint rocksdb_hyper_clock_cache_options_create(nint bytes, nint entryBytes);

    [LibraryImport(Name)]
    public static partial void rocksdb_hyper_clock_cache_options_set_num_shard_bits(nint options, int bits);

    [LibraryImport(Name)]
    public static partial void rocksdb_hyper_clock_cache_options_destroy(nint options);

    [LibraryImport(Name)]
    public static partial nint rocksdb_cache_create_hyper_clock_opts(nint options);

    [LibraryImport(Name)]
    public static partial void rocksdb_cache_destroy(nint cache);

    [LibraryImport(Name)]
    public static partial nint rocksdb_write_buffer_manager_create_with_cache(nint bytes, nint cache, byte allowsStall);

    [LibraryImport(Name)]
    public static partial void rocksdb_write_buffer_manager_destroy(nint manager);

    [LibraryImport(Name)]
    public static partial nint rocksdb_ratelimiter_create_with_mode(
        long bytesPerSecond,
        long refillMicroseconds,
        int fairness,
        int mode,
        byte tunesItself
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_ratelimiter_destroy(nint limiter);

    [LibraryImport(Name)]
    public static partial nint rocksdb_eventlistener_create(
        nint state,
        nint onDestroy,
        nint onFlushBegin,
        nint onFlushEnd,
        nint onCompactionBegin,
        nint onCompactionEnd,
        nint onSubcompactionBegin,
        nint onSubcompactionEnd,
        nint onIngested,
        delegate* unmanaged<nint, uint, nint, void> onError,
        nint onStall,
        nint onSealed
    );

    [LibraryImport(Name)]
    public static partial void rocksdb_status_ptr_get_error(nint status, out nint error);

    [LibraryImport(Name)]
    public static partial void rocksdb_reset_status(nint status);

    [LibraryImport(Name)]
    public static partial nint rocksdb_readoptions_create();

    [LibraryImport(Name)]
    public static partial void rocksdb_readoptions_destroy(nint options);

    [LibraryImport(Name)]
    public static partial void rocksdb_readoptions_set_snapshot(nint options, nint snapshot);

    [LibraryImport(Name)]
    public static partial void rocksdb_readoptions_set_read_tier(nint options, int tier);

    [LibraryImport(Name)]
    public static partial void rocksdb_readoptions_set_fill_cache(nint options, byte isOn);

    [LibraryImport(Name)]
    public static partial void rocksdb_readoptions_set_ignore_range_deletions(nint options, byte isOn);

    [LibraryImport(Name)]
    public static partial void rocksdb_readoptions_set_background_purge_on_iterator_cleanup(nint options, byte isOn);

    [LibraryImport(Name)]
    public static partial void rocksdb_readoptions_set_iterate_lower_bound(nint options, byte* key, nint length);

    [LibraryImport(Name)]
    public static partial void rocksdb_readoptions_set_iterate_upper_bound(nint options, byte* key, nint length);

    [LibraryImport(Name)]
    public static partial nint rocksdb_writeoptions_create();

    [LibraryImport(Name)]
    public static partial void rocksdb_writeoptions_disable_WAL(nint options, int isOff);

    [LibraryImport(Name)]
    public static partial void rocksdb_writeoptions_set_no_slowdown(nint options, byte isOn);

    [LibraryImport(Name)]
    public static partial nint rocksdb_flushoptions_create();

    [LibraryImport(Name)]
    public static partial void rocksdb_flushoptions_set_wait(nint options, byte isOn);

    [LibraryImport(Name)]
    public static partial void rocksdb_flushoptions_set_allow_write_stall(nint options, byte isOn);

    [LibraryImport(Name)]
    public static partial nint rocksdb_compactoptions_create();

    [LibraryImport(Name)]
    public static partial void rocksdb_compactoptions_set_allow_write_stall(nint options, byte isOn);

    [LibraryImport(Name)]
    public static partial void rocksdb_compactoptions_set_bottommost_level_compaction(nint options, byte mode);

    [LibraryImport(Name)]
    public static partial void rocksdb_compactoptions_destroy(nint options);

    [LibraryImport(Name)]
    public static partial nint rocksdb_envoptions_create();

    [LibraryImport(Name)]
    public static partial void rocksdb_envoptions_set_bytes_per_sync(nint options, long bytes);

    [LibraryImport(Name)]
    public static partial void rocksdb_envoptions_destroy(nint options);

    [LibraryImport(Name)]
    public static partial nint rocksdb_ingestexternalfileoptions_create();

    [LibraryImport(Name)]
    public static partial void rocksdb_ingestexternalfileoptions_set_move_files(nint options, byte isOn);

    [LibraryImport(Name)]
    public static partial void rocksdb_ingestexternalfileoptions_destroy(nint options);

    [LibraryImport(Name)]
    public static partial nint rocksdb_create_default_env();

    [LibraryImport(Name)]
    public static partial int rocksdb_env_get_high_priority_background_threads(nint pools);

    [LibraryImport(Name)]
    public static partial int rocksdb_env_get_low_priority_background_threads(nint pools);

    [LibraryImport(Name)]
    public static partial void rocksdb_env_set_high_priority_background_threads(nint pools, int threads);

    [LibraryImport(Name)]
    public static partial void rocksdb_env_set_low_priority_background_threads(nint pools, int threads);

    [LibraryImport(Name)]
    public static partial void rocksdb_env_destroy(nint pools);

    [LibraryImport(Name)]
    public static partial nint rocksdb_perfcontext_create();

    [LibraryImport(Name)]
    [SuppressGCTransition]
    public static partial long rocksdb_perfcontext_metric(nint counters, int number);

    [LibraryImport(Name)]
    public static partial void rocksdb_perfcontext_destroy(nint counters);

    // Only the program's own library is searched for, since any user may have put one elsewhere.
    private static nint Load()
    {
        try
        {
            // The runtime's identifier need not say "musl", as in Alpine's own packages.
            var assembly = typeof(RocksLibrary).Assembly;
            var path = DllImportSearchPath.AssemblyDirectory;
            return
                NativeLibrary.TryLoad(Name, assembly, path, out var library)
                || NativeLibrary.TryLoad($"{Name}-musl", assembly, path, out library)
                ? library
                : NativeLibrary.Load(Name, assembly, path);
        }
        catch (Exception cause) when (cause is DllNotFoundException or BadImageFormatException)
        {
            throw new IOException(
                "RocksDB's native library, which Orleans.Raft.Storage needs, can't be loaded on "
                    + $"{RuntimeInformation.RuntimeIdentifier}. It is available for Linux (x64 and arm64, with glibc "
                    + "2.34 or later, or with musl), Windows (x64) and macOS. If the program is published as a single "
                    + "file, deploy the library beside it, or publish with IncludeNativeLibrariesForSelfExtract=true. "
                    + "Native AOT is not supported. The inner exception lists the paths that were tried.",
                cause
            );
        }
    }
}
