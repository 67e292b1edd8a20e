using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>The states of the grains that have a type, a prefix of the key, or both.</summary>
/// <remarks>
/// A group sorts its records by grain type, state name and grain key, so the matching ones are a run within each
/// <b>kind</b>, which is a grain type with a state name. A reader asks for pages that begin after a key, and
/// <see cref="Seek"/> moves that key over what can't match. The cost depends on the numbers of groups, kinds and
/// matches, and not on the other states.
/// </remarks>
/// <param name="type">Null for all types.</param>
/// <param name="keyPrefix">Empty for all keys.</param>
internal sealed class StateRange(GrainType? type, ReadOnlyMemory<byte> keyPrefix)
{
    // A page that follows a jump may have nothing that matches.
    private const int ProbeBytes = 1 << 10;

    // Without the two bytes that give the length of the state name.
    private readonly byte[] _type = type is { } given ? RecordKey.Create(new GrainId(given, default), "")[..^2] : [];

    public static StateRange All { get; } = new(null, default);

    /// <summary>The key after which the first page begins.</summary>
    public byte[] Start => Before(_type);

    /// <summary>A key that sorts shortly before a prefix. No text has the byte 255.</summary>
    public static byte[] Before(ReadOnlySpan<byte> prefix) =>
        prefix switch
        {
            [] => [],
            [.. var rest, 0] => rest.ToArray(),
            [.. var rest, var last] => [.. rest, (byte)(last - 1), byte.MaxValue],
        };

    /// <summary>A key after which the next kind begins. It is never lower than the given one.</summary>
    public static byte[] AfterKindOf(ReadOnlySpan<byte> key)
    {
        var grainKey = RecordKey.GrainKeyOf(key);
        return grainKey is [byte.MaxValue, ..] ? key.ToArray() : [.. key[..^grainKey.Length], byte.MaxValue];
    }

    public bool Contains(ReadOnlySpan<byte> key) =>
        key.StartsWith(_type) && (keyPrefix.IsEmpty || RecordKey.GrainKeyOf(key).StartsWith(keyPrefix.Span));

    /// <summary>The size of the page after a key.</summary>
    public int PageBytesAfter(ReadOnlySpan<byte> key, int pageBytes) =>
        Contains(key) ? pageBytes : Math.Min(pageBytes, ProbeBytes);

    /// <summary>Narrows a group's page to the matching records, and moves its end over those that follow.</summary>
    public ListedPage<KeyedRecord> Narrow(GrainPage page, ReadOnlyMemory<byte> end)
    {
        var next = page.IsLast ? null : Seek(end.Span);
        return new([.. page.Records.Where(one => Contains(one.Key.Span))], next, IsLast: next is null);
    }

    /// <summary>Lists the matching records of a provider in the order of their keys.</summary>
    public IAsyncEnumerable<(RaftGroupId Group, KeyedRecord Item)> ReadAsync(
        SlotOwners owners,
        int pageBytes,
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) =>
        new SlotListing<KeyedRecord>(
            owners,
            after => GrainQuery.List(after, PageBytesAfter(after.Span, pageBytes)).Encode(),
            (group, bytes) =>
            {
                var page = GrainPage.Decode(group, bytes);
                return Narrow(page, page.End);
            },
            static item => item.Key
        )
        {
            Options = options,
        }.ReadAsync(SlotMap.All, Start, cancellationToken);

    // The key after which the next match can be, which is never a lower one; null if there is none.
    private byte[]? Seek(ReadOnlySpan<byte> key)
    {
        if (!key.StartsWith(_type))
        {
            return key.SequenceCompareTo(_type) > 0 ? null : key.ToArray();
        }

        var grainKey = RecordKey.GrainKeyOf(key);
        if (grainKey.StartsWith(keyPrefix.Span))
        {
            return key.ToArray();
        }

        var kind = key[..^grainKey.Length];
        var isBefore = grainKey.SequenceCompareTo(keyPrefix.Span) < 0;
        byte[] target = isBefore ? Before([.. kind, .. keyPrefix.Span]) : [.. kind, byte.MaxValue];
        return key.SequenceCompareTo(target) < 0 ? target : key.ToArray();
    }
}
