using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Storage;
using StackExchange.Redis;

namespace Orleans.Raft.Benchmarks.Providers;

internal enum StorageKind
{
    Memory,
    Raft,
    Redis,
    PostgreSql,
    Etcd,
}

/// <summary>A grain storage, in a form that can be passed to another process.</summary>
/// <param name="Kind">Its provider.</param>
/// <param name="Name">Its name in the silo.</param>
/// <param name="Setting">The connection string, or the number of groups for Raft.</param>
internal sealed record StorageSettings(StorageKind Kind, string Name, string Setting = "")
{
    public void AddTo(ISiloBuilder silo) =>
        _ = Kind switch
        {
            StorageKind.Memory => silo.AddMemoryGrainStorage(Name),
            StorageKind.Raft => silo.AddRaftGrainStorage(Name, options =>
                options.Groups = int.Parse(Setting, CultureInfo.InvariantCulture)
            ),
            StorageKind.Redis => silo.AddRedisGrainStorage(Name, options =>
                options.ConfigurationOptions = ConfigurationOptions.Parse(Setting)
            ),
            StorageKind.PostgreSql => silo.AddAdoNetGrainStorage(Name, options =>
                (options.Invariant, options.ConnectionString) = ("Npgsql", Setting)
            ),
            StorageKind.Etcd => silo.ConfigureServices(services =>
                services.AddKeyedSingleton<IGrainStorage>(Name, (provider, _) =>
                    new EtcdGrainStorage(Setting, provider.GetRequiredService<IGrainStorageSerializer>())
                )
            ),
        };
}
