using System.Text.Json.Nodes;
using StackExchange.Redis;

namespace BackingStorage;

/// <summary>One replica's copy of a state, as the other store has it.</summary>
internal sealed record Row(string Key, string? Grain, string? Version, Func<Task> DeleteAsync);

/// <summary>Looks into the other store without asking Orleans, as its administrator would.</summary>
internal static class Rows
{
    /// <summary>The rows that <see cref="FileStorage"/> has written.</summary>
    public static async Task<Row[]> InFilesAsync(string directory) =>
        await Task.WhenAll(
            Directory
                .GetFiles(directory, "*.json")
                .Select(async path =>
                    Parse(Path.GetFileName(path), await File.ReadAllTextAsync(path), () =>
                        Task.Run(() => File.Delete(path))
                    )
                )
        );

    /// <summary>The rows that Orleans' Redis provider has written for this sample's service.</summary>
    public static async Task<Row[]> InRedisAsync(IConnectionMultiplexer redis)
    {
        var database = redis.GetDatabase();
        return await Task.WhenAll(
            redis
                .GetServers()[0]
                .Keys(pattern: "sample/state/orleans-raft-row/*")
                .Select(async key =>
                    Parse(key!, (await database.HashGetAsync(key, "data"))!, () => database.KeyDeleteAsync(key))
                )
        );
    }

    private static Row Parse(string key, string json, Func<Task> delete)
    {
        var row = JsonNode.Parse(json)!;
        return new Row(Uri.UnescapeDataString(key), (string?)row["Grain"], (string?)row["Version"], delete);
    }
}
