using System.Buffers.Binary;
using System.Collections;
using System.Security.Cryptography;
using System.Text;

namespace Orleans.Raft;

/// <summary>
/// The stored form of the keys in <see cref="RecentCalls"/>. It is one array, which a serializer copies as a whole.
/// Each entry has the start of its key's SHA-256 (16 bytes), and the last millisecond since 1970 in which the key is
/// remembered (8, little-endian). The entries are in the order of their arrival, so the patch of a write is small.
/// </summary>
/// <param name="entries">Null if there are none.</param>
/// <param name="time">Null for the machine's clock.</param>
internal readonly struct KeyBlock(byte[]? entries, TimeProvider? time)
{
    public const int DefaultCapacity = 16_384;

    private const int HashBytes = 16;
    private const int EntryBytes = HashBytes + sizeof(long);

    private readonly byte[] _entries = entries ?? [];
    private readonly long _now = (time ?? Platform.Current.Time).GetUtcNow().ToUnixTimeMilliseconds();

    private int Count => _entries.Length / EntryBytes;

    /// <summary>The position of a key that is still remembered; -1 if it is new.</summary>
    public int Find(string key)
    {
        var hash = HashOf(key);
        for (var position = 0; position < Count; position++)
        {
            if (EntryAt(position).StartsWith(hash) && IsRemembered(position))
            {
                return position;
            }
        }

        return -1;
    }

    /// <exception cref="RaftBusyException">There is none for another key.</exception>
    public void EnsureRoom(int capacity)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(capacity, 1);
        if (Count >= capacity && CountRemembered() >= capacity)
        {
            throw new RaftBusyException(
                $"The call was not applied, because the state's RecentCalls has its capacity of {capacity} keys, and "
                    + "forgets none early. Try again later, raise the capacity, or keep keys for a shorter time."
            );
        }
    }

    /// <summary>Returns the entries that are still remembered, and a new one.</summary>
    /// <param name="key">The new key.</param>
    /// <param name="keepFor">How long it is remembered.</param>
    /// <param name="answers">Has an item for each entry, and loses those of the entries that are dropped.</param>
    public byte[] With(string key, TimeSpan keepFor, IList? answers = null)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(keepFor, TimeSpan.Zero);
        var next = new byte[(CountRemembered() + 1) * EntryBytes];
        var last = next.AsSpan(next.Length - EntryBytes);
        HashOf(key).CopyTo(last);
        BinaryPrimitives.WriteInt64LittleEndian(
            last[HashBytes..],
            _now + (long)Math.Ceiling(keepFor.TotalMilliseconds)
        );

        var kept = 0;
        for (var position = 0; position < Count; position++)
        {
            if (IsRemembered(position))
            {
                EntryAt(position).CopyTo(next.AsSpan(kept++ * EntryBytes));
            }
            else
            {
                answers?.RemoveAt(kept);
            }
        }

        return next;
    }

    private static ReadOnlySpan<byte> HashOf(string key)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        return SHA256.HashData(Encoding.UTF8.GetBytes(key)).AsSpan(0, HashBytes);
    }

    private ReadOnlySpan<byte> EntryAt(int position) => _entries.AsSpan(position * EntryBytes, EntryBytes);

    private bool IsRemembered(int position) =>
        BinaryPrimitives.ReadInt64LittleEndian(EntryAt(position)[HashBytes..]) >= _now;

    private int CountRemembered()
    {
        var count = 0;
        for (var position = 0; position < Count; position++)
        {
            count += IsRemembered(position) ? 1 : 0;
        }

        return count;
    }
}
