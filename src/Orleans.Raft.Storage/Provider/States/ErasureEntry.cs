using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.States;

/// <summary>The grain types to which an erasure is limited, or which it keeps. It is stored as JSON.</summary>
/// <param name="Names">A generic type without arguments stands for all of its kind.</param>
/// <param name="AreKept">Whether all other types are erased.</param>
internal sealed record ErasedTypes(string[] Names, bool AreKept)
{
    public bool Covers(GrainType type)
    {
        var name = $"{type}";
        return (Names.Contains(name) || Names.Contains(name.Split('[')[0])) != AreKept;
    }
}

/// <summary>
/// What is remembered of an erasure, so that imports and restores leave its grains out. A key may itself be personal
/// data, so it has only salted hashes. It is stored as JSON, so the names of its members must not change.
/// </summary>
/// <param name="Salt">Erasures share it, so that a grain is looked up with one hash for each length that occurs.</param>
/// <param name="Length">That of the prefix, or 0 for one grain.</param>
/// <param name="Hash">That of the prefix, or of the grain's type and key.</param>
internal sealed record ErasureEntry(Guid Salt, int Length, Guid Hash)
{
    private const int HashBytes = 16;

    /// <summary>Null in an entry of release 0.7.0, which has none of the following members.</summary>
    public Guid? Id { get; init; }

    public string? ServiceId { get; init; }

    /// <summary>Null for all types.</summary>
    public ErasedTypes? Types { get; init; }

    /// <summary>The hashes of the streams, each with its provider.</summary>
    public Guid[] Streams { get; init; } = [];

    /// <summary>When all was deleted; null until then. What the grains store later is new data.</summary>
    public DateTimeOffset? Deleted { get; init; }

    /// <summary>Identifies it, and is the end of its record's key.</summary>
    [JsonIgnore]
    public string Name => FormattableString.Invariant($"{Salt:N}/{Length}/{Hash:N}/{Id:N}").TrimEnd('/');

    /// <param name="salt">The salt.</param>
    /// <param name="type">The type of the one grain; null for all grains whose keys have a prefix.</param>
    /// <param name="key">That grain's key, or the prefix.</param>
    public static ErasureEntry Of(Guid salt, GrainType? type, byte[] key) =>
        new(salt, type is null ? key.Length : 0, HashOf(salt, type.GetValueOrDefault().AsSpan(), key));

    /// <summary>The entry without an id that has a name; null if the name has an id.</summary>
    public static ErasureEntry? FromName(string name) =>
        name.Split('/') is [var salt, var length, var hash]
            ? new(Guid.Parse(salt), int.Parse(length, CultureInfo.InvariantCulture), Guid.Parse(hash))
            : null;

    public static Guid HashOf(Guid salt, string provider, StreamId stream) =>
        HashOf(salt, Encoding.UTF8.GetBytes(provider), stream.FullKey.Span);

    public static Guid HashOf(Guid salt, ReadOnlySpan<byte> type, ReadOnlySpan<byte> key)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, type.Length);
        return new(SHA256.HashData([.. salt.ToByteArray(), .. length, .. type, .. key]).AsSpan(0, HashBytes));
    }

    /// <summary>Whether a backup has data that the erasure has deleted, and not what the grains have got since.</summary>
    /// <param name="time">The backup's time.</param>
    /// <param name="isInBackup">Whether the backup has this entry. Nothing else dates one without a time.</param>
    public bool Follows(DateTimeOffset time, bool isInBackup) => Deleted is null ? !isInBackup : Deleted >= time;
}
