using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using StackExchange.Redis;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>
/// The databases behind Orleans' own providers: two Redis servers and a PostgreSQL, each alone, with the settings that
/// their rows name.
/// </summary>
internal sealed class Databases : IAsyncDisposable
{
    private readonly List<IAsyncDisposable> _servers = [];

    /// <summary>Their grain storages.</summary>
    public List<StorageSettings> Storages { get; } = [];

    /// <summary>Their reminder tables, by the names of their storages.</summary>
    public Dictionary<string, Action<IServiceCollection>> Reminders { get; } = new(StringComparer.Ordinal);

    /// <summary>What could not be started, and why.</summary>
    public List<string> Missing { get; } = [];

    public static async Task<Databases> StartAsync(string data, Func<string, bool> isWanted)
    {
        var databases = new Databases();
        if (isWanted("redis"))
        {
            await databases.StartRedisAsync("redis", Path.Combine(data, "redis"));
        }

        if (isWanted("redis-synced"))
        {
            await databases.StartRedisAsync(
                "redis-synced",
                Path.Combine(data, "redis-synced"),
                "--appendonly",
                "yes",
                "--appendfsync",
                "always"
            );
        }

        if (isWanted("postgresql"))
        {
            await databases.StartPostgreSqlAsync("postgresql", Path.Combine(data, "postgresql"));
        }

        return databases;
    }

    /// <summary>True if a storage could not be started.</summary>
    public bool IsMissing(string name) =>
        Missing.Any(missing => missing.StartsWith(name + " ", StringComparison.Ordinal));

    /// <summary>Adds their storages to a silo.</summary>
    public void AddTo(ISiloBuilder silo) => Storages.ForEach(storage => storage.AddTo(silo));

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _servers)
        {
            await server.DisposeAsync();
        }
    }

    private async Task StartRedisAsync(string name, string data, params string[] settings)
    {
        if (ServerProcess.Find("redis-server") is not { } command)
        {
            Missing.Add($"{name} (apt-get install redis-server)");
            return;
        }

        Directory.CreateDirectory(data);
        var port = ServerProcess.FreePort();
        _servers.Add(
            await ServerProcess.StartAsync(
                port,
                command,
                ["--port", $"{port}", "--bind", "127.0.0.1", "--dir", data, .. settings]
            )
        );
        Storages.Add(new StorageSettings(StorageKind.Redis, name, $"127.0.0.1:{port}"));
        Reminders[name] = services =>
            services.UseRedisReminderService(options =>
                options.ConfigurationOptions = ConfigurationOptions.Parse($"127.0.0.1:{port}")
            );
    }

    private async Task StartPostgreSqlAsync(string name, string data)
    {
        if (!PostgreSqlServer.CanStart)
        {
            Missing.Add($"{name} ({PostgreSqlServer.Needs})");
            return;
        }

        var server = await PostgreSqlServer.StartAsync(data);
        _servers.Add(server);
        Storages.Add(new StorageSettings(StorageKind.PostgreSql, name, server.Connection));
        Reminders[name] = services =>
            services.UseAdoNetReminderService(builder =>
                builder.Configure(options =>
                    (options.Invariant, options.ConnectionString) = ("Npgsql", server.Connection)
                )
            );
    }
}
