using Microsoft.Win32.SafeHandles;
using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>The options of a database, which copies them when it opens.</summary>
internal sealed class RocksOptions : SafeHandleZeroOrMinusOneIsInvalid
{
    public RocksOptions()
        : base(ownsHandle: true)
    {
        EnsureLoaded();
        SetHandle(rocksdb_options_create());
    }

    /// <summary>Changes options by their names in RocksDB's options file.</summary>
    /// <param name="changes">Each is <c>name=value</c>.</param>
    public RocksOptions Set(params string[] changes)
    {
        rocksdb_get_options_from_string(this, string.Join(';', changes), this, out var error);
        Check(error);
        return this;
    }

    protected override bool ReleaseHandle()
    {
        rocksdb_options_destroy(handle);
        return true;
    }
}
