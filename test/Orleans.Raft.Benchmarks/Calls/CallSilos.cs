using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Orleans.Configuration;
using Orleans.Raft.Benchmarks.Callers;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Runtime;
using Orleans.Storage;
using StackExchange.Redis;

namespace Orleans.Raft.Benchmarks.Calls;

/// <summary>
/// The two clusters that <see cref="CallsBenchmark"/> compares, since a cluster has only one table of reminders. They
/// run the same grains on the storages <c>plain</c> and <c>indexed</c>.
/// </summary>
internal static class CallSilos
{
    private const string RedisVariable = "CALLS_REDIS";
    private const string PostgreSqlVariable = "CALLS_POSTGRESQL";

    /// <summary>Starts the cluster on these servers, or the one on Raft.</summary>
    public static async Task<SiloRig> StartAsync(BenchmarkArguments arguments, Databases? servers)
    {
        var rig = CallerSilos.Prepare(arguments, [], [], "calls");
        rig.Settings.Remove("Orleans:Clustering:Secret");
        rig.Settings.Remove("Orleans:GrainStorage:raft:ProviderType");
        foreach (var storage in servers?.Storages ?? [])
        {
            rig.Variables[storage.Kind is StorageKind.Redis ? RedisVariable : PostgreSqlVariable] = storage.Setting;
        }

        try
        {
            await CallerSilos.StartAsync(rig);
            return rig;
        }
        catch
        {
            await rig.DisposeAsync();
            throw;
        }
    }

    public static void Configure(ISiloBuilder silo)
    {
        silo.UseTransactions();
        if (Environment.GetEnvironmentVariable(RedisVariable) is { } redis)
        {
            var connection =
                $"{Environment.GetEnvironmentVariable(PostgreSqlVariable)};Max Auto Prepare=8;No Reset On Close=true";
            new StorageSettings(StorageKind.Redis, "plain", redis).AddTo(silo);
            silo.UseRedisReminderService(options => options.ConfigurationOptions = ConfigurationOptions.Parse(redis));
            silo.Services.AddKeyedSingleton<IGrainStorage>(
                "indexed",
                new InvoiceTable(NpgsqlDataSource.Create(connection))
            );
            return;
        }

        var unique = RaftIndex
            .For<Invoice>(GrainType.Create(InvoiceGrain.Type), InvoiceGrain.Type)
            .On("number", static one => one.Number)
            .Unique();
        silo.AddRaftAdmin().UseRaftReminderService().AddRaftGrainStorage("plain");
        Add("indexed", InvoiceGrain.ByNumber);
        Add("unique", unique);

        void Add(string name, RaftIndex byNumber) =>
            silo.AddRaftGrainStorage(name, (RaftGrainStorageOptions options) =>
                Array.ForEach([byNumber, InvoiceGrain.ByCents], options.Indexes.Add)
            );
    }
}
