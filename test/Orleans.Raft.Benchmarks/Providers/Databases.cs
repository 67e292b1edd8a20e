using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Network;
using StackExchange.Redis;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>
/// The databases that Raft is compared with: Redis, PostgreSQL and etcd, with the settings that their rows name.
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
        (string Name, Func<string, string, Task> Start)[] all =
        [
            ("redis", (name, path) => databases.StartRedisAsync(name, path)),
            ("redis-synced", (name, path) =>
                databases.StartRedisAsync(name, path, "--appendonly", "yes", "--appendfsync", "always")
            ),
            ("postgresql", (name, path) => databases.StartPostgreSqlAsync(name, path, hasStandby: false)),
            ("postgresql-standby", (name, path) => databases.StartPostgreSqlAsync(name, path, hasStandby: true)),
            ("etcd", databases.StartEtcdAsync),
        ];
        try
        {
            foreach (var (name, start) in all.Where(database => isWanted(database.Name)))
            {
                await start(name, Path.Combine(data, name));
            }

            return databases;
        }
        catch
        {
            await databases.DisposeAsync();
            throw;
        }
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
        var address = $"{Links.Before(port)}:{port}";
        Storages.Add(new StorageSettings(StorageKind.Redis, name, address));
        Reminders[name] = services =>
            services.UseRedisReminderService(options =>
                options.ConfigurationOptions = ConfigurationOptions.Parse(address)
            );
    }

    private async Task StartEtcdAsync(string name, string data)
    {
        if (ServerProcess.Find("etcd") is not { } command)
        {
            Missing.Add($"{name} (apt-get install etcd-server)");
            return;
        }

        var cluster = await EtcdCluster.StartAsync(command, data);
        _servers.Add(cluster);
        Storages.Add(new StorageSettings(StorageKind.Etcd, name, cluster.Leader));
    }

    private async Task StartPostgreSqlAsync(string name, string data, bool hasStandby)
    {
        if (!PostgreSqlServer.CanStart)
        {
            Missing.Add($"{name} ({PostgreSqlServer.Needs})");
            return;
        }

        var server = await PostgreSqlServer.StartAsync(data);
        _servers.Add(server);
        if (hasStandby)
        {
            _servers.Add(await server.StartStandbyAsync($"{data}-second"));
        }

        Storages.Add(new StorageSettings(StorageKind.PostgreSql, name, server.Connection));
        Reminders[name] = services =>
            services.UseAdoNetReminderService(builder =>
                builder.Configure(options =>
                    (options.Invariant, options.ConnectionString) = ("Npgsql", server.Connection)
                )
            );
    }
}
