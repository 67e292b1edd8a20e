using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Finds groups for callers. Handles of groups are used before the silo is open and before a family is created. So a
/// caller waits, within its request's timeout, for a group that may yet appear, and gets an error at once for a group
/// that never will.
/// </summary>
/// <param name="settings">The silo, with the families that it has registered.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="progress">Gets what the silo waits for.</param>
internal sealed class GroupFinder(RaftSiloSettings settings, GroupRegistry groups, SiloJoinProgress progress)
{
    // More waiting callers than this are a burst.
    private const int Burst = 256;

    private readonly ConcurrentDictionary<string, CatalogFamily> _created = new(StringComparer.Ordinal);
    private int _waiting;

    /// <summary>Families that the cluster has, as far as this silo knows.</summary>
    public IEnumerable<CatalogFamily> Created => _created.Values;

    /// <summary>Records a family, or its further splits. False if the family was known before. One caller at a time.</summary>
    public bool Add(CatalogFamily family)
    {
        var known = _created.GetValueOrDefault(family.Name);
        _created[family.Name] = known?.OrLater(family) ?? family;
        return known is null;
    }

    /// <summary>Forgets a family that was dropped.</summary>
    public void Remove(string name) => _created.TryRemove(name, out _);

    /// <summary>Finds a family that the cluster has.</summary>
    public bool TryGet(string name, [NotNullWhen(true)] out CatalogFamily? family) =>
        _created.TryGetValue(name, out family);

    /// <summary>Finds a group. Only the control group is used below the floor (<see cref="LevelFloor"/>).</summary>
    public Task<GroupRuntime> FindAsync(RaftGroupId id, CancellationToken cancellationToken) =>
        WaitAsync(
            () =>
            {
                if (!groups.TryFind(id, out var group))
                {
                    return ThrowIfNever(id);
                }

                return progress.IsAtFloor || id == CatalogGroups.MetaId ? group : null;
            },
            id.Name,
            id.ToString(),
            cancellationToken
        );

    /// <summary>How many groups a family has: what the catalog says, whatever is configured now.</summary>
    public async ValueTask<int> CountAsync(string family, CancellationToken cancellationToken) =>
        (await FindFamilyAsync(family, cancellationToken)).Count;

    /// <summary>Waits for a family.</summary>
    public async ValueTask<CatalogFamily> FindFamilyAsync(string family, CancellationToken cancellationToken) =>
        await WaitAsync(() => _created.GetValueOrDefault(family), family, family, cancellationToken);

    private async Task<T> WaitAsync<T>(Func<T?> find, string family, string what, CancellationToken cancellationToken)
        where T : class
    {
        var budget = settings.TimeoutOf(family);
        Interlocked.Increment(ref _waiting);
        try
        {
            return await groups.WaitAsync(find, budget, () => GraceAfter(budget), Describe, cancellationToken);
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }

        string Describe() =>
            $"{what}: not there in time. Nothing was done. The silo {settings.Silo} waits: "
            + $"{progress.OlderSilos ?? progress.WaitsFor}.";
    }

    // A burst at the start takes the processors from the work that creates and opens the groups.
    private TimeSpan GraceAfter(TimeSpan budget) =>
        Volatile.Read(ref _waiting) > Burst && Platform.Current.LacksProcessors && settings.ResponseTimeout > budget
            ? (settings.ResponseTimeout - budget) * 0.9
            : TimeSpan.Zero;

    // Null while the group may yet come.
    private GroupRuntime? ThrowIfNever(RaftGroupId id)
    {
        // A family is known before all of its groups are open; the caller waits for those groups.
        if (TryGet(id.Name, out var family))
        {
            return id.Index < family.Count
                ? null
                : throw settings.Errors.Refused(
                    $"{id}: the family {family.Name} has {family.Count} groups, numbered from 0."
                );
        }

        return settings.Families.ContainsKey(id.Name) || !progress.HasCatalog
            ? null
            : throw settings.Errors.Refused(
                $"{id}: no such family of groups. This silo has {string.Join(", ", settings.Families.Keys)}. On "
                    + $"every silo, call {FamilySettings.RegistrationOf(id.Name)}."
            );
    }
}
