using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>The bytes of a family's rows that serve one purpose.</summary>
internal sealed record FamilyPartUsage(string Family, string Part, long Bytes, long Rows = 0);

/// <summary>The calls per second for the states of one grain type.</summary>
internal sealed record TypeLoad(string Provider, string Type, double WritesPerSecond, double ReadsPerSecond);

/// <summary>What one silo knows about busy and large states, and about its disk.</summary>
/// <param name="Busiest">By its own callers' rates in the last interval of the charts.</param>
/// <param name="Folders">The bytes in each folder of its data directory.</param>
internal sealed record SiloUsage(StateUsage[] Busiest, Dictionary<string, long> Folders)
{
    /// <summary>Of its own callers in the same interval; null if its release does not count them.</summary>
    public TypeLoad[]? Loads { get; init; }

    /// <summary>The rest is about the groups that the silo leads, and has counted.</summary>
    public string[] Counted { get; init; } = [];

    public StateUsage[] Largest { get; init; } = [];

    public StateKindUsage[] Kinds { get; init; } = [];

    public FamilyPartUsage[] Parts { get; init; } = [];

    /// <summary>Ends an interval of the counts.</summary>
    public static StateUsage[] TakeBusiest(HotStateTracker hotStates, TimeSpan interval) =>
        [
            .. hotStates
                .Take()
                .OrderByDescending(one => one.Value.Writes + one.Value.Reads)
                .Take(GroupUsage.Listed)
                .Where(one => IdOf(one.Key) is not null)
                .Select(one => new StateUsage(
                    $"{IdOf(one.Key)}",
                    Writes: one.Value.Writes / interval.TotalSeconds,
                    Reads: one.Value.Reads / interval.TotalSeconds
                )),
        ];

    /// <inheritdoc cref="TakeBusiest"/>
    public static TypeLoad[] TakeLoads(HotStateTracker hotStates, TimeSpan interval) =>
        [
            .. hotStates
                .TakeTypes()
                .Select(one => new TypeLoad(
                    one.Provider,
                    $"{one.Type}",
                    one.Writes / interval.TotalSeconds,
                    one.Reads / interval.TotalSeconds
                )),
        ];

    public static TypeLoad[] Sum(IEnumerable<TypeLoad> all) =>
        [
            .. all.GroupBy(one => (one.Provider, one.Type))
                .Select(same => new TypeLoad(
                    same.Key.Provider,
                    same.Key.Type,
                    Math.Round(same.Sum(one => one.WritesPerSecond), 1),
                    Math.Round(same.Sum(one => one.ReadsPerSecond), 1)
                ))
                .OrderByDescending(one => one.WritesPerSecond + one.ReadsPerSecond),
        ];

    public static StateUsage[] SumBusiest(IEnumerable<StateUsage> all) =>
        [
            .. all.GroupBy(one => one.Id)
                .Select(same => new StateUsage(same.Key, 0, same.Sum(one => one.Writes), same.Sum(one => one.Reads)))
                .OrderByDescending(one => one.Writes + one.Reads)
                .Take(GroupUsage.Listed),
        ];

    public static StateUsage[] SumLargest(IEnumerable<StateUsage> all) =>
        [.. all.OrderByDescending(one => one.Bytes).DistinctBy(one => one.Id).Take(GroupUsage.Listed)];

    public static StateKindUsage[] Sum(IEnumerable<StateKindUsage> all) =>
        [
            .. all.GroupBy(one => one with { States = 0, Bytes = 0 })
                .Select(same =>
                    same.Key with
                    {
                        States = same.Sum(one => one.States),
                        Bytes = same.Sum(one => one.Bytes),
                    }
                )
                .OrderByDescending(one => one.Bytes),
        ];

    public static FamilyPartUsage[] Sum(IEnumerable<FamilyPartUsage> all) =>
        [
            .. all.GroupBy(one => one with { Bytes = 0, Rows = 0 })
                .Select(same => same.Key with { Bytes = same.Sum(one => one.Bytes), Rows = same.Sum(one => one.Rows) })
                .OrderByDescending(one => one.Bytes),
        ];

    /// <summary>Adds the counts of groups.</summary>
    public SiloUsage With(IReadOnlyDictionary<RaftGroupId, GroupUsage> groups) =>
        this with
        {
            Counted = [.. groups.Keys.Select(id => id.ToString())],
            Largest = SumLargest(groups.Values.SelectMany(one => one.Largest)),
            Kinds = Sum(groups.Values.SelectMany(one => one.Kinds)),
            Parts = Sum(
                groups.SelectMany(one =>
                    one.Value.Parts.Select(part => new FamilyPartUsage(
                        one.Key.Name,
                        part.Key,
                        part.Value.Bytes,
                        part.Value.Rows
                    ))
                )
            ),
        };

    private static StateId? IdOf(ProviderStateId state)
    {
        try
        {
            return new(state.Provider, RecordKey.Create(state.Grain, state.Name));
        }
        catch (ArgumentException)
        {
            // No state can have this name, and the caller has got the same exception.
            return null;
        }
    }
}
