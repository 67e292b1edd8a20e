using System.Runtime.CompilerServices;
using Orleans.Persistence;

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

        var primaries = await RedisPrimaries.FindAsync(redis, isOutdated: isShared);
        foreach (var server in primaries.Servers)
        {
            var pages = server.KeysAsync(database.Database, pattern, PageSize).Chunk(PageSize);
            await foreach (var page in pages.WithCancellation(cancellationToken))
            {
                var sizes = await Task.WhenAll(page.Select(key => database.HashStringLengthAsync(key, "data")));
                foreach (var key in page.Where((_, at) => sizes[at] > 0))
                {
                    foreach (var id in await ParseAsync($"{key}"[prefix.Length..]))
                    {
                        yield return id;
                    }
                }
            }
        }

        await primaries.RequireUnchangedAsync();

        ValueTask<RaftStateId[]> ParseAsync(string text) =>
            owners.OfTextAsync(
                name => text.EndsWith($"/{name}", StringComparison.Ordinal) ? text[..^(name.Length + 1)] : null,
                names: [text[(text.LastIndexOf('/') + 1)..]]
            );
    }
}
