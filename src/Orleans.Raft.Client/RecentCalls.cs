using System.Buffers.Binary;

namespace Orleans.Raft;

/// <summary>
/// The ids of the latest calls that have changed a state. As a member of that state it is stored with each change, so a
/// grain can recognize a repeated call. It works with the binary serializer and with JSON.
/// <see cref="RecentCalls{TAnswer}"/> also keeps each call's answer.
/// </summary>
/// <remarks>
/// Ids come from <see cref="Guid.CreateVersion7()"/>, and so are ordered by time. It keeps those of the last five minutes,
/// by default at least 256 and at most 16,384. The oldest one is forgotten first, and no id that is as old is accepted
/// afterwards. So a call never counts twice, however late it is repeated, and whatever the clocks show. Ids from the
/// future are kept beside those until their time has come, so that they push out no others. For any other GUID or
/// text, use <see cref="TryAddKey"/>.
/// </remarks>
#pragma warning disable ORLEANS0004 // Block serializes the field of the ids.
[GenerateSerializer, Alias("Orleans.Raft.RecentCalls")]
#pragma warning restore ORLEANS0004
public sealed class RecentCalls
{
    private const int MaxIds = 16_384;
    private const int MaxGrowth = 64;

    // How many ids may be further ahead of this silo's clock than is normal between machines.
    private const int MaxFutureIds = 4096;
    private const long SkewMilliseconds = 5000;

    // Outlasts the eviction of a silo, a few timeouts, and the pauses between a caller's attempts.
    private const long RetentionMilliseconds = 5 * 60 * 1000;

    private List<Guid> _ids = [];

    /// <summary>The ids that are remembered, the oldest first.</summary>
    public List<Guid> Ids
    {
        get => _ids;
        init => _ids = value;
    }

    /// <summary>The newest id that was forgotten; empty if none was.</summary>
    [Id(1)]
    public Guid Forgotten { get; set; }

    /// <summary>The hashes and times of the keys that are remembered, for serializers; null if there was none.</summary>
    [Id(2)]
    public byte[]? Keys { get; set; }

    /// <summary>Stands for <see cref="Ids"/> in Orleans' binary serializer.</summary>
    [Id(0)]
    internal IdBlock Block
    {
        get => new(_ids);
        set => _ids = value.Ids;
    }

    /// <summary>Remembers a call. Returns false if it is a repetition, whose change the state has already.</summary>
    /// <param name="id">The caller creates it once, and passes it with each attempt.</param>
    /// <param name="capacity">How many ids to keep whatever their age, at least 1. Those of the last five minutes are kept
    /// beyond that, up to 64 times as many and up to 16,384. Each takes about 20 bytes, or 40 in JSON.</param>
    /// <exception cref="ArgumentException">The id is not of version 7. Or it is more than 5 s ahead of this silo's
    /// clock, and the state has 4,096 such ids.</exception>
    /// <exception cref="OutcomeUnknownException">The id is so old that it may have been forgotten.</exception>
    public bool TryAdd(Guid id, int capacity = 256)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(capacity, 1);
        var place = PlaceOf(id);
        if (place >= 0)
        {
            return false;
        }

        Ids.Insert(~place, id);

        // An id from a clock that is ahead must not make the others look old, and neither must this silo's clock.
        var now = Now;
        var excess = CountExcess(CountUntil(now), capacity, Math.Min(MillisecondsOf(id), now));
        if (excess > 0)
        {
            Forgotten = Ids[excess - 1];
            Ids.RemoveRange(0, excess);
        }

        return true;
    }

    /// <summary>
    /// Remembers a call by a key that the caller has chosen, such as an <c>Idempotency-Key</c> header. Returns false if
    /// it is a repetition. A key that arrives again after <paramref name="keepFor"/> counts as a new call.
    /// </summary>
    /// <param name="key">Any text that is not empty, or any GUID as a text. Upper and lower case differ.</param>
    /// <param name="keepFor">How long it is remembered from its first arrival; more than zero.</param>
    /// <param name="capacity">How many keys may be remembered at a time, at least 1. Each takes 24 bytes, or 32 in JSON.</param>
    /// <param name="time">The clock; by default that of the machine.</param>
    /// <exception cref="RaftBusyException">The key is new, and the capacity is used up. Nothing was changed.</exception>
    public bool TryAddKey(
        string key,
        TimeSpan keepFor,
        int capacity = KeyBlock.DefaultCapacity,
        TimeProvider? time = null
    )
    {
        var keys = new KeyBlock(Keys, time);
        if (keys.Find(key) >= 0)
        {
            return false;
        }

        keys.EnsureRoom(capacity);
        Keys = keys.With(key, keepFor);
        return true;
    }

    /// <summary>The place of an id, or the complement of the place that it would get.</summary>
    internal int PlaceOf(Guid id)
    {
        if (id.Version != 7)
        {
            throw new ArgumentException(
                $"{id} has no time. Create ids with Guid.CreateVersion7(), or pass it as a text key.",
                nameof(id)
            );
        }

        if (id <= Forgotten)
        {
            throw new OutcomeUnknownException(
                $"The call {id} is older than the {Ids.Count} that the state remembers, so an earlier attempt may have "
                    + "been applied. This one was not. Check the caller's clock, or raise the capacity in RecentCalls.TryAdd.",
                new ArgumentOutOfRangeException(nameof(id))
            );
        }

        var place = Ids.BinarySearch(id);
        var latest = Now + SkewMilliseconds;
        if (place < 0 && MillisecondsOf(id) > latest && Ids.Count - CountUntil(latest) >= MaxFutureIds)
        {
            throw new ArgumentException(
                $"The call {id} was not applied. Its time is ahead of this silo's clock, and the state remembers "
                    + $"{MaxFutureIds} such calls already. Correct the clock of the caller or of the silo.",
                nameof(id)
            );
        }

        return place;
    }

    private static long Now => Platform.Current.Time.GetUtcNow().ToUnixTimeMilliseconds();

    private static long MillisecondsOf(Guid id)
    {
        Span<byte> bytes = stackalloc byte[16];
        _ = id.TryWriteBytes(bytes, bigEndian: true, out _);
        return (long)(BinaryPrimitives.ReadUInt64BigEndian(bytes) >> 16);
    }

    private int CountUntil(long milliseconds)
    {
        var count = Ids.Count;
        while (count > 0 && MillisecondsOf(Ids[count - 1]) > milliseconds)
        {
            count--;
        }

        return count;
    }

    private int CountExcess(int count, int capacity, long now)
    {
        var most = capacity >= MaxIds ? capacity : Math.Min(MaxGrowth * capacity, MaxIds);
        var excess = Math.Max(0, count - most);
        while (count - excess > capacity && now - MillisecondsOf(Ids[excess]) > RetentionMilliseconds)
        {
            excess++;
        }

        return excess;
    }
}
