using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Admin;

/// <summary>The states of one grain type under one state name, in one provider.</summary>
internal sealed record StateKind([property: JsonIgnore] StateStore Store, string Type, string Name)
{
    public string Provider => Store.Provider;

    /// <summary>
    /// The record key of a grain's state, which is also the prefix of those of all longer grain keys.
    /// </summary>
    public byte[] KeyOf(string grainKey) =>
        [.. RecordKey.Create(new GrainId(GrainType.Create(Type), default), Name), .. Encoding.UTF8.GetBytes(grainKey)];
}

/// <summary>
/// Searches the states of one storage provider.
/// <para>
/// Each group keeps its records sorted by grain type, state name and grain key, and can list them after any key. So a
/// search by prefix seeks in every group and merges the results, and the grain types are found by jumping from one to
/// the next. The cost depends on the number of groups, not on the number of states.
/// </para>
/// </summary>
internal sealed class StateStore(IServiceProvider services, string provider)
{
    private const int PageBytes = 64 * 1024;
    private const int ParallelGroups = 32;

    private static readonly Comparer<ReadOnlyMemory<byte>> KeyOrder = Comparer<ReadOnlyMemory<byte>>.Create(
        static (left, right) => left.Span.SequenceCompareTo(right.Span)
    );

    private readonly GroupRouter _router = services.GetRequiredKeyedService<GroupRouter>(provider);

    public string Provider => provider;

    public StateAccess Access => field ??= services.GetRequiredKeyedService<StateAccess>(provider);

    public StateSerializers Serializers => field ??= services.GetRequiredKeyedService<StateSerializers>(provider);

    /// <summary>
    /// Tells the grain types whose class was removed (docs/safety/console.md#orphans). Only their states are known to
    /// be unused: a class that runs can open a state of any name, and any code can store one under a made-up grain
    /// type.
    /// </summary>
    public async Task<Func<GrainType, bool>> FindRemovedAsync(
        GrainClasses.View classes,
        CancellationToken cancellationToken
    )
    {
        var catalog = services.GetRequiredKeyedService<RaftStorageCatalog>(provider);
        var declared = (await catalog.FindDeclaringTypesAsync(cancellationToken))
            .Select(GrainClasses.DefinitionOf)
            .ToHashSet();
        return type =>
            !classes.RunsClass(type)
            && (classes.KnowsClass(type) || declared.Contains(GrainClasses.DefinitionOf(type)));
    }

    /// <summary>The state that has a record key.</summary>
    /// <exception cref="AdminException">It is no such key.</exception>
    public static RaftStateId IdOf(ReadOnlySpan<byte> key) =>
        RecordKey.TryParse(key, out var grain, out var name)
            ? new(grain, name)
            : throw new AdminException(400, "This is no id of a state.");

    /// <summary>Whether a family of groups stores grain states.</summary>
    public static bool IsProvider(IServiceProvider services, string family) =>
        services.GetKeyedService<IRaftStorageCatalog>(family) is not null;

    /// <summary>The provider with a name, or else all Raft providers of the silo, ordered by name.</summary>
    /// <exception cref="AdminException">There is no such provider.</exception>
    public static StateStore[] Select(IServiceProvider services, string? name)
    {
        var all = services
            .GetServices<RaftGroupFamily>()
            .Select(family => family.Name)
            .Where(family => IsProvider(services, family))
            .Distinct()
            .Order(StringComparer.Ordinal)
            .ToArray();
        return name is null || all.Contains(name)
            ? [.. all.Where(one => name is null || one == name).Select(one => new StateStore(services, one))]
            : throw new AdminException(
                404,
                $"There is no Raft storage provider '{name}'. This silo has: {string.Join(", ", all)}."
            );
    }

    /// <summary>The kinds that have states, of one grain type or of all, in the order of their keys.</summary>
    public async Task<IEnumerable<StateKind>> FindKindsAsync(string? type, CancellationToken cancellationToken)
    {
        MoveHost.RequireWhole(services, provider);

        // Without the two bytes that give the length of the state name.
        var prefix = type is null ? [] : new StateKind(this, type, "").KeyOf("")[..^2];
        var owners = await _router.OwnersAsync(cancellationToken);
        var found = new List<List<StateKind>>();
        foreach (var parts in owners.PartsOf(SlotMap.All).Chunk(ParallelGroups))
        {
            found.AddRange(
                await Task.WhenAll(parts.Select(part => FindKindsAsync(part.Slots, prefix, cancellationToken)))
            );
        }

        return found
            .SelectMany(kinds => kinds)
            .Distinct()
            .OrderBy(kind => (ReadOnlyMemory<byte>)kind.KeyOf(""), KeyOrder);
    }

    /// <summary>The records whose keys have a prefix and are greater than <paramref name="after"/>, in order.</summary>
    public IAsyncEnumerable<(RaftGroupId Group, KeyedRecord Item)> ScanAsync(
        byte[] prefix,
        byte[] after,
        CancellationToken cancellationToken
    ) =>
        ListAsync(
            SlotMap.All,
            prefix,
            KeyOrder.Compare(after, prefix) >= 0 ? after : StateRange.Before(prefix),
            PageBytes,
            cancellationToken
        );

    /// <summary>A state as its grain would see it; null if it has no value.</summary>
    public Task<RaftStateRecord?> ReadAsync(byte[] key, CancellationToken cancellationToken) =>
        Access.ReadAsync(IdOf(key), RaftReadOptions.Linearizable, cancellationToken);

    /// <summary>The same for a record that a scan has found.</summary>
    public async Task<RaftStateRecord?> SettleAsync(
        RaftGroupId group,
        KeyedRecord item,
        CancellationToken cancellationToken
    ) =>
        await Access.Records.ToRecordAsync(group, item, RaftReadOptions.Linearizable, cancellationToken) is { } record
            ? await Access.SettleAsync(record, cancellationToken)
            : null;

    /// <summary>The record as it is stored, even if it is damaged or only marks a cleared state.</summary>
    public async Task<GrainRecord?> ReadStoredAsync(byte[] key, CancellationToken cancellationToken)
    {
        RecordKey.TryParse(key, out var grain, out var name);
        var location = await _router.LocateAsync(grain, name, cancellationToken);
        return await _router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
    }

    /// <summary>A record that this provider's serializers read.</summary>
    public RaftStateRecord ToRecord(byte[] key, SerializerId serializerId, ReadOnlyMemory<byte> payload)
    {
        RecordKey.TryParse(key, out var grain, out var name);
        return new RaftStateRecord(grain, name, serializerId, payload, etag: "", Serializers);
    }

    /// <summary>Writes a state's bytes, if the stored record is still the one that was found.</summary>
    /// <returns>The new ETag.</returns>
    public async Task<string?> WriteAsync(FoundState replaced, SerializedState state)
    {
        // An application's wrapper around the provider would not know what to do with bytes.
        var storage = IStateOperations.Of(services.GetRequiredKeyedService<IGrainStorage>(provider))
            ?? RaftGrainStorageFactory.Create(new(services, provider));
        var written = new GrainState<SerializedState>(state) { ETag = replaced.Precondition.ToETag() };
        await storage.WriteStateAsync(replaced.Id.StateName, replaced.Id.GrainId, written);
        return written.ETag;
    }

    public async Task<RaftGroupId> GroupOfAsync(RaftStateRecord record, CancellationToken cancellationToken) =>
        (await _router.LocateAsync(record.GrainId, record.StateName, cancellationToken)).Group.Id;

    /// <summary>The states of a kind, each of which can be cleared unless it has changed.</summary>
    public IAsyncEnumerable<GrainItem> ReadItemsAsync(StateKind kind, CancellationToken cancellationToken) =>
        ScanAsync(kind.KeyOf(""), [], cancellationToken)
            .Select(found =>
            {
                var id = IdOf(found.Item.Key.Span);
                return new GrainItem(id.GrainId, token => Access.TryClearAsync(id, found.Item.Record, token));
            });

    private async IAsyncEnumerable<(RaftGroupId Group, KeyedRecord Item)> ListAsync(
        SlotRange slots,
        byte[] prefix,
        byte[] after,
        int pageBytes,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        if (IsBeyond(after))
        {
            yield break;
        }

        var owners = await _router.OwnersAsync(cancellationToken);
        var listing = GrainPage.ListingOf(owners, pageBytes, RaftReadOptions.Linearizable, IsBeyond);
        await foreach (var found in listing.ReadAsync(slots, after, cancellationToken))
        {
            if (found.Item.Key.Span.StartsWith(prefix))
            {
                yield return found;
            }
        }

        bool IsBeyond(ReadOnlyMemory<byte> key) => !key.Span.StartsWith(prefix) && KeyOrder.Compare(key, prefix) > 0;
    }

    private async Task<List<StateKind>> FindKindsAsync(
        SlotRange slots,
        byte[] prefix,
        CancellationToken cancellationToken
    )
    {
        var kinds = new List<StateKind>();
        var after = StateRange.Before(prefix);
        while (
            await ListAsync(slots, prefix, after, pageBytes: 1, cancellationToken)
                .Select(found => found.Item)
                .FirstOrDefaultAsync(cancellationToken)
                is { Key: { IsEmpty: false } key }
            && RecordKey.TryParse(key.Span, out var grain, out var name)
        )
        {
            var kind = new StateKind(this, $"{grain.Type}", name);
            if (!FamilyMetadata.IsMetadata(grain))
            {
                kinds.Add(kind);
            }

            byte[] end = [.. kind.KeyOf(""), byte.MaxValue];
            after = KeyOrder.Compare(end, key) > 0 ? end : key.ToArray();
        }

        return kinds;
    }
}
