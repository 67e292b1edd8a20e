using System.Runtime.CompilerServices;
using Orleans.Persistence;
using StackExchange.Redis;

namespace Orleans.Raft.Migration;

/// <summary>
/// Orleans' Redis provider has a hash <c>SERVICE/state/TYPE/KEY/NAME</c>, whose data a clear empties.
/// </summary>
internal static class RedisListing
{
    private const int PageSize = 250;

    public static async IAsyncEnumerable<RaftStateId> ListAsync(
        RedisStorageOptions options,
        string service,
        RowOwners owners,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        if (options.GetStorageKey is not null)
        {
            throw ProviderConnections.Unsupported($"the Redis provider has its own {nameof(options.GetStorageKey)}");
        }

        var (redis, isShared) = await options.CreateMultiplexer(options);
        await using var owned = isShared ? null : redis;
        var database = redis.GetDatabase();
        var prefix = $"{service}/state/";
        var pattern = string.Concat(prefix.Select(static one => char.IsAscii(one) ? $"\\{one}" : $"{one}")) + "*";

        // In a Redis cluster, each primary has a part of the keys. One that is down fails the listing.
        foreach (
            var server in redis
                .GetServers()
                .Where(static one => one is { IsReplica: false, ServerType: not ServerType.Sentinel })
        )
        {
            var pages = server.KeysAsync(database.Database, pattern, PageSize).Chunk(PageSize);
            await foreach (var page in pages.WithCancellation(cancellationToken))
            {
                var sizes = await Task.WhenAll(page.Select(key => database.HashStringLengthAsync(key, "data")));
                foreach (
                    var id in page.Where((_, at) => sizes[at] > 0).SelectMany(key => Parse($"{key}"[prefix.Length..]))
                )
                {
                    yield return id;
                }
            }
        }

        IEnumerable<RaftStateId> Parse(string text) =>
            owners.OfText(
                name => text.EndsWith($"/{name}", StringComparison.Ordinal) ? text[..^(name.Length + 1)] : null,
                likelyName: text[(text.LastIndexOf('/') + 1)..]
            );
    }
}
