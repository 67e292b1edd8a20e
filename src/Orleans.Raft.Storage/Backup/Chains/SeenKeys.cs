using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The keys of the records that a restore has met in later increments. It is a hash table of fixed size with linear probing,
/// which holds 16 bytes of each key's SHA-256. A large table is a temporary file, so memory stays bounded however much has
/// changed.
/// </summary>
internal sealed class SeenKeys : IDisposable
{
    private const int EntryBytes = 16;
    private const long MaxMemoryBytes = 64 << 20;

    private readonly long _slots;
    private readonly Stream _table;
    private long _room;

    /// <summary>Makes an empty table.</summary>
    /// <param name="capacity">The most keys that will be added.</param>
    /// <param name="directory">Gets the file; null for the system's temporary directory.</param>
    /// <param name="maxMemoryBytes">The size up to which the table stays in memory.</param>
    public SeenKeys(long capacity, string? directory, long maxMemoryBytes = MaxMemoryBytes)
    {
        (_slots, _room) = (capacity + (capacity / 2) + 1, capacity);
        _table = _slots * EntryBytes <= maxMemoryBytes ? new MemoryStream() : CreateFile(directory);
        _table.SetLength(_slots * EntryBytes);
    }

    /// <summary>Adds a record's key; false if it was there.</summary>
    /// <exception cref="InvalidDataException">There are more keys than the manifests have announced.</exception>
    public bool Add(RaftStateRecord record)
    {
        var hash = HashOf(record);
        if (Seek(hash))
        {
            return false;
        }

        if (--_room < 0)
        {
            throw new InvalidDataException("An increment has more records than its manifest says.");
        }

        _table.Write(MemoryMarshal.AsBytes(new ReadOnlySpan<UInt128>(in hash)));
        return true;
    }

    public bool Contains(RaftStateRecord record) => Seek(HashOf(record));

    public void Dispose() => _table.Dispose();

    // Never zero, which marks an empty slot. Keys come from users, so a weaker hash could be made to collide.
    private static UInt128 HashOf(RaftStateRecord record)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(RecordKey.Create(record.GrainId, record.StateName), hash);
        return MemoryMarshal.Read<UInt128>(hash) | UInt128.One;
    }

    private static FileStream CreateFile(string? directory)
    {
        var path = Path.Combine(
            Directory.Exists(directory) ? directory : Path.GetTempPath(),
            $"restore-{Platform.Current.NewGuid():N}.tmp"
        );
        var file = new FileStream(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.Delete, bufferSize: 0);

        // The open file stays usable, and is gone even if the process is killed.
        File.Delete(path);
        return file;
    }

    // True if the table has the hash. Otherwise the position is at the empty slot where it belongs.
    private bool Seek(UInt128 hash)
    {
        var found = UInt128.Zero;
        for (var slot = (long)((ulong)(hash >> 64) % (ulong)_slots); ; slot = (slot + 1) % _slots)
        {
            _table.Position = slot * EntryBytes;
            _table.ReadExactly(MemoryMarshal.AsBytes(new Span<UInt128>(ref found)));
            if (found == hash || found == UInt128.Zero)
            {
                _table.Position = slot * EntryBytes;
                return found == hash;
            }
        }
    }
}
