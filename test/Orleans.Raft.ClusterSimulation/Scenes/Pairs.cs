using System.Text;
using Orleans.Raft.Cluster.Tests;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>An application's own groups in a <see cref="Scene"/>, which keep pairs of texts.</summary>
internal static class Pairs
{
    public const string Family = "pairs";

    public static ISiloBuilder AddPairs(
        this ISiloBuilder orleans,
        int groups,
        int factor = 3,
        string family = Family
    ) =>
        orleans.AddRaftGroup<KeyValueMachine>(family, options =>
            (options.Groups, options.ReplicationFactor) = (groups, factor)
        );

    /// <summary>Returns the value that was replaced.</summary>
    public static async Task<string> SetAsync(IRaftGroup group, string key, string value) =>
        Encoding.UTF8.GetString((await group.ProposeAsync(Encoding.UTF8.GetBytes($"{key}={value}"), default)).Span);

    public static async Task<string> GetAsync(IRaftGroup group, string key) =>
        Encoding.UTF8.GetString(
            (await group.ReadAsync(Encoding.UTF8.GetBytes(key), RaftReadOptions.Linearizable, default)).Span
        );
}
