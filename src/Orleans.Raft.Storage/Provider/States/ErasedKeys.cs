using System.Text.Json;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.States;

/// <summary>The grains and streams of some erasures (docs/safety/data.md#erased-keys).</summary>
/// <remarks>
/// Each erasure leaves its <see cref="ErasureEntry"/> in every provider, as one of the <see cref="ErasureRecords"/>.
/// Release 0.7.0 reads only the key of such a record, which has the entry's name.
/// </remarks>
internal sealed class ErasedKeys
{
    private readonly Dictionary<(Guid Salt, int Length), ILookup<Guid, ErasureEntry>> _grains;
    private readonly Dictionary<Guid, HashSet<Guid>> _streams;

    // By slot; null until the groups have fences.
    private ulong[]? _fences;

    public ErasedKeys(IEnumerable<ErasureEntry> entries)
    {
        Entries = [.. entries];
        _grains = Entries
            .GroupBy(static one => (one.Salt, one.Length))
            .ToDictionary(static same => same.Key, static same => same.ToLookup(static one => one.Hash));
        _streams = Entries
            .GroupBy(static one => one.Salt)
            .ToDictionary(
                static same => same.Key,
                static same => same.SelectMany(static one => one.Streams).ToHashSet()
            );
    }

    public static ErasedKeys None { get; } = new([]);

    public IReadOnlyList<ErasureEntry> Entries { get; }

    /// <summary>The entry in a record of a backup; null if it is another record.</summary>
    public static ErasureEntry? EntryIn(RaftStateRecord record)
    {
        if (ErasureRecords.Entries.NameOf(record) is not { } name)
        {
            return null;
        }

        return ErasureEntry.FromName(name)
            ?? JsonSerializer.Deserialize<ErasureEntry>(record.Payload.Span, JsonSerializerOptions.Web);
    }

    /// <summary>The entries that a provider has.</summary>
    public static IAsyncEnumerable<ErasureEntry> ListAsync(GroupRouter router, CancellationToken cancellationToken) =>
        ErasureRecords.Entries.ListAsync(router, cancellationToken).Select(static record => EntryIn(record)!);

    /// <summary>Those of a provider, for an import.</summary>
    public static async Task<ErasedKeys> ReadAsync(GroupRouter router, CancellationToken cancellationToken)
    {
        var owners = await router.OwnersAsync(cancellationToken);
        var fences = HasFences(owners) ? await ErasureFence.ReadAsync(owners, cancellationToken) : null;
        return new(await ListAsync(router, cancellationToken).ToListAsync(cancellationToken)) { _fences = fences };
    }

    /// <summary>Records an erasure, after which no import writes its grains. It may be repeated.</summary>
    public static async Task AddAsync(GroupRouter router, ErasureEntry entry, CancellationToken cancellationToken)
    {
        await StoreAsync(router, entry, cancellationToken);
        var owners = await router.OwnersAsync(cancellationToken);
        if (HasFences(owners))
        {
            await ErasureFence.RaiseAsync(owners, cancellationToken);
        }
    }

    /// <summary>Stores an entry. It replaces the same one only if it has the time of the deletion.</summary>
    public static Task StoreAsync(GroupRouter router, ErasureEntry entry, CancellationToken cancellationToken) =>
        ErasureRecords.Entries.PutAsync(
            router,
            entry.Name,
            JsonSerializer.SerializeToUtf8Bytes(entry, JsonSerializerOptions.Web),
            replaces: entry.Deleted is not null,
            cancellationToken
        );

    /// <summary>Other entries, with the same fences.</summary>
    public ErasedKeys With(IEnumerable<ErasureEntry> entries) => new(entries) { _fences = _fences };

    /// <summary>What a write must name if it was checked against these keys; null for nothing.</summary>
    public ulong? FenceOf(StateLocation location) => _fences?[location.Slot];

    public bool Contains(GrainId grain) => _grains.Count > 0 && Find(grain).Any();

    public bool Contains(string provider, StreamId stream) =>
        _streams.Any(one => one.Value.Count > 0 && one.Value.Contains(ErasureEntry.HashOf(one.Key, provider, stream)));

    /// <summary>The erasures of a grain.</summary>
    public IEnumerable<ErasureEntry> Find(GrainId grain) =>
        from kind in _grains
        where kind.Key.Length <= grain.Key.AsSpan().Length
        from entry in kind.Value[HashOf(grain, kind.Key.Salt, kind.Key.Length)]
        where entry.Types is null || entry.Types.Covers(grain.Type)
        select entry;

    private static Guid HashOf(GrainId grain, Guid salt, int length) =>
        length == 0
            ? ErasureEntry.HashOf(salt, grain.Type.AsSpan(), grain.Key.AsSpan())
            : ErasureEntry.HashOf(salt, [], grain.Key.AsSpan()[..length]);

    private static bool HasFences(SlotOwners owners) =>
        owners.Family.Catalog.FeatureLevel >= FeatureLevels.ErasureFences;
}
