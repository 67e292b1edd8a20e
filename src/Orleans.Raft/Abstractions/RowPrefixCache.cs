using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Orleans.Raft;

/// <summary>
/// A table of fixed size for the beginnings of rows, which the replicas of one store share. A key has four places, and
/// pushes another one out if they are all taken. Entries belong to an owner, who forgets all of them by taking a new
/// number.
/// </summary>
/// <remarks>
/// The table has no references, because the garbage collector would spend more time on them than the disk does on the
/// rows. So a key of any length is represented by 128 bits of its SHA-256.
/// </remarks>
/// <param name="capacity">The number of places.</param>
internal sealed class RowPrefixCache(int capacity)
{
    /// <summary>A longer head is not kept.</summary>
    public const int MaxHeadBytes = 139;

    /// <summary>The size of a place.</summary>
    public const int PlaceBytes = 160;

    private const int Ways = 4;
    private const int Gates = 64;
    private const int ShortKey = 256;

    private readonly Entry[] _entries = new Entry[Math.Max(1, capacity / Ways) * Ways];
    private readonly Lock[] _gates = [.. Enumerable.Range(0, Gates).Select(static _ => new Lock())];
    private long _owners;

    // Chooses the entry that is pushed out. A lost count does no harm.
    private int _turn;

    /// <summary>An owner without entries.</summary>
    public long NewOwner() => Interlocked.Increment(ref _owners);

    /// <summary>Replaces the entry of a key. An empty head removes it.</summary>
    public void Set(long owner, ReadOnlySpan<byte> key, ReadOnlySpan<byte> head, int rowBytes)
    {
        var (name, set) = Locate(owner, key);
        lock (_gates[set % Gates])
        {
            var places = _entries.AsSpan(set * Ways, Ways);
            var at = Find(places, name);
            if (head.Length is > 0 and <= MaxHeadBytes)
            {
                if (at < 0)
                {
                    at = Find(places, UInt128.Zero);
                }

                ref var entry = ref places[at < 0 ? _turn = (_turn + 1) % Ways : at];
                entry.Name = name;
                entry.RowBytes = rowBytes;
                entry.HeadBytes = (byte)head.Length;
                head.CopyTo(entry.Head);
            }
            else if (at >= 0)
            {
                places[at].Name = UInt128.Zero;
            }
        }
    }

    /// <summary>A copy of a row's head, and the length of the whole row; null if the table lacks it.</summary>
    public (byte[] Head, int RowBytes)? Find(long owner, ReadOnlySpan<byte> key)
    {
        var (name, set) = Locate(owner, key);
        lock (_gates[set % Gates])
        {
            var places = _entries.AsSpan(set * Ways, Ways);
            return Find(places, name) is >= 0 and var at
                ? (places[at].Head[..places[at].HeadBytes].ToArray(), places[at].RowBytes)
                : null;
        }
    }

    private static int Find(Span<Entry> places, UInt128 name)
    {
        var at = places.Length - 1;
        while (at >= 0 && places[at].Name != name)
        {
            at--;
        }

        return at;
    }

    private (UInt128 Name, int Set) Locate(long owner, ReadOnlySpan<byte> key)
    {
        var length = sizeof(long) + key.Length;
        Span<byte> whole = key.Length <= ShortKey ? stackalloc byte[length] : new byte[length];
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        MemoryMarshal.Write(whole, owner);
        key.CopyTo(whole[sizeof(long)..]);
        SHA256.HashData(whole, hash);
        var set = MemoryMarshal.Read<uint>(hash[^sizeof(uint)..]) % (uint)(_entries.Length / Ways);
        return (MemoryMarshal.Read<UInt128>(hash) | UInt128.One, (int)set);
    }

    private struct Entry
    {
        // Stands for the owner and the key. Zero in a free place.
        public UInt128 Name;
        public int RowBytes;
        public byte HeadBytes;
        public HeadBuffer Head;
    }

    [InlineArray(MaxHeadBytes)]
    private struct HeadBuffer
    {
        private byte _first;
    }
}
