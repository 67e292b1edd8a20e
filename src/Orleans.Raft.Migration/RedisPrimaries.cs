using StackExchange.Redis;

namespace Orleans.Raft.Migration;

/// <summary>
/// The Redis servers that together have each key once. The client's own list does not tell: it has a server under each
/// of its names, takes one that has never answered for a primary, and lacks the shards that a cluster has given up. So
/// these are the owners of all slots in a cluster, and otherwise the one server to which the client sends its writes.
/// </summary>
internal sealed class RedisPrimaries
{
    private const int Slots = 16384;

    private readonly IConnectionMultiplexer _redis;

    // The node that owns each slot; empty without a cluster.
    private readonly string?[] _owners;

    private RedisPrimaries(IConnectionMultiplexer redis, IServer[] servers, string?[] owners)
    {
        _redis = redis;
        _owners = owners;
        Servers = servers;
    }

    public IServer[] Servers { get; }

    /// <summary>Finds the servers.</summary>
    /// <param name="redis">The client.</param>
    /// <param name="isOutdated">Whether the client may have learned the slots of a cluster a while ago.</param>
    /// <exception cref="RaftException">Some keys cannot be reached.</exception>
    public static async Task<RedisPrimaries> FindAsync(IConnectionMultiplexer redis, bool isOutdated)
    {
        if (
            !Array.Exists(redis.GetServers(), static one =>
                one is { IsConnected: true, ServerType: ServerType.Cluster }
            )
        )
        {
            var primary = await redis.GetDatabase().IdentifyEndpointAsync(default, CommandFlags.DemandMaster);
            return new(redis, [redis.GetServer(primary ?? throw Incomplete("no primary answers"))], []);
        }

        if (isOutdated)
        {
            await redis.ConfigureAsync();
        }

        var nodes = redis
            .GetServers()
            .Where(static one => one.IsConnected)
            .Select(static one => one.ClusterConfiguration)
            .FirstOrDefault(static one => one is not null)
            ?.Nodes.Where(static node => !node.IsReplica)
            .ToList();
        var owners = new string?[Slots];
        var servers = new List<IServer>();
        foreach (var node in nodes ?? [])
        {
            // A primary without slots has keys while it takes its first slot over.
            var server = Array.Find(redis.GetServers(), one => one.IsConnected && one.EndPoint.Equals(node.EndPoint));
            if (server is null)
            {
                continue;
            }

            servers.Add(server);
            foreach (var range in node.Slots)
            {
                owners.AsSpan(range.From..(range.To + 1)).Fill(node.NodeId);
            }
        }

        return owners.Count(static one => one is null) is > 0 and var missing
            ? throw Incomplete($"no primary answers for {missing} of the cluster's {Slots} slots")
            : new(redis, [.. servers], owners);
    }

    /// <summary>Requires that no slot has gone to another server, which may have been listed before it got the keys.</summary>
    /// <exception cref="RaftException">One has.</exception>
    public async Task RequireUnchangedAsync()
    {
        if (_owners is not [] && !(await FindAsync(_redis, isOutdated: true))._owners.SequenceEqual(_owners))
        {
            throw Incomplete("slots of the cluster have moved meanwhile");
        }
    }

    private static RaftException Incomplete(string cause) =>
        new(
            $"The listing of Redis would be incomplete, because {cause}. Try again when all its shards are up and at rest."
        );
}
