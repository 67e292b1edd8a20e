using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Orleans.Raft;
using Orleans.Runtime;
using StackExchange.Redis;

namespace MoveShop;

/// <summary>Lists the states of Orleans' Redis provider, whose keys are <c>SERVICE/state/TYPE/KEY/NAME</c> by default.</summary>
internal static class RedisListing
{
    public static async IAsyncEnumerable<RaftStateId> ListAsync(
        string connection,
        RaftMoveContext context,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await using var redis = await ConnectionMultiplexer.ConnectAsync(connection);
        var prefix = $"{context.ServiceId}/state/";
        var pattern = Regex.Replace(prefix, @"[\\*?\[\]]", @"\$0") + "*";

        // In a Redis cluster, each primary has a part of the keys. One that is down fails the listing.
        foreach (var server in redis.GetServers().Where(static server => !server.IsReplica))
        {
            await foreach (
                var key in server.KeysAsync(pattern: pattern, pageSize: 1000).WithCancellation(cancellationToken)
            )
            {
                // A grain's key may contain slashes.
                var rest = key.ToString()[prefix.Length..];
                var last = rest.LastIndexOf('/');
                yield return new(GrainId.Parse(rest[..last]), rest[(last + 1)..]);
            }
        }
    }
}
