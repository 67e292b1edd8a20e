using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The keys of the records that a restore or a count has met in a chain. It is a hash table with linear probing, which
/// holds 16 bytes of each key's SHA-256. A large table is a temporary file, so memory stays bounded however many keys
/// there are.
/// </summary>
/// <param name="directory">Gets the file; null for the system's temporary directory.</param>
/// <param name="maxMemoryBytes">The size up to which the table stays in memory. The default holds 2.8 million keys.</param>
internal sealed class SeenRecordKeys(string? directory, long maxMemoryBytes = 64 << 20) : IDisposable
{
    private const int EntryBytes = 16;
    private const int Growth = 4;

    // The two lowest bits of an entry are not from the hash. An empty slot is zero.
    private const uint Used = 1;
    private const uint Deleted = 2;

    private Stream _table = new MemoryStream(new byte[FirstSlots * EntryBytes]);
    private long _slots = FirstSlots;
    private long _count;

    private static int FirstSlots => Platform.Current.Limit(1024);

    /// <summary>Adds a record's key; false if it was there.</summary>
    public bool Add(RaftStateRecord record) => Put(HashOf(record, family: 0)) == UInt128.Zero;

    public bool Contains(RaftStateRecord record) => Seek(HashOf(record, family: 0)) != UInt128.Zero;

    /// <summary>Records whether a record's key exists now, and returns the change in the number of keys.</summary>
    /// <param name="record">A value or a deletion.</param>
    /// <param name="family">Tells equal keys of different families apart.</param>
    public int Set(RaftStateRecord record, int family)
    {
        var before = Put(HashOf(record, family) | (record.IsDeleted ? Deleted : 0u));
        return (record.IsDeleted ? 0 : 1) - ((before & (Used | Deleted)) == Used ? 1 : 0);
    }

    public void Dispose() => _table.Dispose();

    // Keys come from users, so a weaker hash could be made to collide.
    private static UInt128 HashOf(RaftStateRecord record, int family)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(RecordKey.Create(record.GrainId, record.StateName), hash);
        return ((MemoryMarshal.Read<UInt128>(hash) ^ (uint)family) << 2) | Used;
    }

    // Returns the former entry of the same key, or zero.
    private UInt128 Put(UInt128 entry)
    {
        var before = Seek(entry);
        if (before != entry)
        {
            Write(entry);
        }

        if (before == UInt128.Zero && 3 * ++_count > 2 * _slots)
        {
            Grow();
        }

        return before;
    }

    private void Write(UInt128 entry) => _table.Write(MemoryMarshal.AsBytes(new ReadOnlySpan<UInt128>(in entry)));

    private void Grow()
    {
        var bytes = _slots * Growth * EntryBytes;
        using var former = _table;
        _table = bytes <= maxMemoryBytes ? new MemoryStream((int)bytes) : ScratchFile.Create(directory);
        _slots = _slots * Growth;
        _table.SetLength(bytes);
        var hashes = new UInt128[FirstSlots];
        for (former.Position = 0; former.Position < former.Length; )
        {
            former.ReadExactly(MemoryMarshal.AsBytes(hashes.AsSpan()));
            foreach (var hash in hashes.Where(static hash => hash != UInt128.Zero))
            {
                Seek(hash);
                Write(hash);
            }
        }
    }

    // Moves to the slot where a key is or belongs, and returns what that has.
    private UInt128 Seek(UInt128 hash)
    {
        var found = UInt128.Zero;
        for (var slot = (long)((ulong)(hash >> 64) % (ulong)_slots); ; slot = (slot + 1) % _slots)
        {
            _table.Position = slot * EntryBytes;
            _table.ReadExactly(MemoryMarshal.AsBytes(new Span<UInt128>(ref found)));
            if ((found | Deleted) == (hash | Deleted) || found == UInt128.Zero)
            {
                _table.Position = slot * EntryBytes;
                return found;
            }
        }
    }
}
