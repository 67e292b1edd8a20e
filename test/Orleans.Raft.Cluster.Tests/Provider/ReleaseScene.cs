using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>Silos that keep their directories, and start with one release of the purse's class after another.</summary>
public abstract class ReleaseScene : IAsyncLifetime
{
    internal const string Provider = "purses";
    internal const string OtherProvider = "pouches";

    protected static GrainType Purse { get; } = GrainType.Create("purse");

    protected DirectoryInfo Data { get; } = Directory.CreateTempSubdirectory("orleans-raft-releases-");

    protected string[] Founders { get; set; } = ["s1"];

    protected Action<ISiloBuilder>? Configure { get; set; }

    private protected LocalSilos Silos { get; set; } = new(5);

    /// <summary>
    /// Those of the last silo. The first has the membership table, and so can't restart beside others.
    /// </summary>
    protected IRaftStorageCatalog States =>
        Silos[Silos.Running.Max()].GetRequiredKeyedService<IRaftStorageCatalog>(Provider);

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await Silos.DisposeAsync();
        Data.Delete(recursive: true);
    }

    /// <summary>The changes that a message offers to accept.</summary>
    protected static string[] AcceptedBy(string message) =>
        [.. Regex.Matches(message, "\"([^\"]*@[0-9a-f]+)\"").Select(static one => one.Groups[1].Value)];

    protected IPurse PurseOn(int silo, long key = 1) =>
        Silos[silo]
            .GetRequiredService<IGrainFactory>()
            .GetGrain<IPurse>(GrainId.Create(Purse, GrainIdKeyExtensions.CreateIntegerKey(key)));

    protected async Task DeployAsync(Type grain, Action<RaftGrainStorageOptions>? configure = null)
    {
        await Silos.StopAsync(0);
        await StartAsync(grain, [0], configure);
    }

    protected async Task<string> RefusalAsync(
        Type grain,
        int silo = 0,
        Action<RaftGrainStorageOptions>? configure = null
    )
    {
        await Silos.StopAsync(silo);
        var error = await Assert.ThrowsAsync<OrleansConfigurationException>(() => StartAsync(grain, [silo], configure));
        await Silos.StopAsync(silo);

        // Unlike a process that has ended, it still takes connections and answers none. Each later stop of another silo
        // would wait half a minute for it.
        if (Silos.Running.Any())
        {
            var members = Silos[Silos.Running.Min()].GetRequiredService<IClusterMembershipService>();
            await members.Refresh();
            await Task.WhenAll(
                members
                    .CurrentSnapshot.Members.Keys.Where(one => one.Endpoint.Equals(Silos.EndpointOf(silo)))
                    .Select(members.TryKill)
            );
        }

        Silos.Move(silo);
        return error.Message;
    }

    protected Task StartAsync(Type grain, int[] silos, Action<RaftGrainStorageOptions>? configure = null) =>
        Silos.StartAsync(silos, (silo, number) =>
        {
            silo.Configure<RaftOptions>(raft =>
            {
                raft.DataDirectory = Path.Combine(Data.FullName, LocalSilos.NameOf(number));
                raft.InitialSilos = [.. Founders];
            });
            silo.AddRaftGrainStorage(grain == typeof(ElsewherePurseGrain) ? OtherProvider : Provider, options =>
            {
                options.Groups = 2;
                configure?.Invoke(options);
            });
            Configure?.Invoke(silo);
            silo.UseTransactions();
            silo.AddStateStorageBasedLogConsistencyProviderAsDefault();
            silo.Services.AddSingleton<IGrainTypeProvider, OnePurse>();
            silo.Services.PostConfigure<GrainTypeOptions>(types =>
                types.Classes.RemoveWhere(one => one != grain && one.IsAssignableTo(typeof(IPurse)))
            );
        });

    private protected Task<StoredHistory> HistoryAsync() =>
        new HistoryStore(Silos[0].GetRequiredKeyedService<GroupRouter>(Provider)).ReadAsync(
            RaftReadOptions.Linearizable,
            default
        );

    /// <summary>Waits until the first silo has recorded its release.</summary>
    private protected async Task<StoredHistory> RecordedAsync()
    {
        var gate = Silos[0].GetRequiredKeyedService<StateSerializers>(Provider).WriteGate;
        return await Until.AsyncTrue(HistoryAsync, found =>
            gate.IsOpen && Founders.All(silo => found.History.ReleaseOf(silo) is not null)
        );
    }

    private sealed class OnePurse : IGrainTypeProvider
    {
        public bool TryGetGrainType(Type type, out GrainType grainType)
        {
            grainType = type == typeof(WalletPurseGrain) ? GrainType.Create("wallet") : Purse;
            return type.IsAssignableTo(typeof(IPurse));
        }
    }
}
