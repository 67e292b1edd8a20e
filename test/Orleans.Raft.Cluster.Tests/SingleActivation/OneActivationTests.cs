using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Core.Internal;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;
using Orleans.Runtime.Hosting;
using Orleans.Runtime.Placement;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>Silos with no option for single activation. The first is the only voter, and has all replicas.</summary>
[Trait("Pace", "Light")]
public sealed class OneActivationTests : IAsyncLifetime
{
    private readonly LocalSilos _silos = new(2) { HasOwnClustering = true };
    private readonly TemporaryDirectory _data = new();
    private readonly int _voterPort = LoopbackPorts.Take(1)[0];
    private readonly GatedReads _gate = new() { IsLongOutage = false };
    private readonly HeldGrain.Hold _hold = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        _gate.IsShut = false;
        await _silos.DisposeAsync();
        _data.Dispose();
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task Without_a_lease_only_the_calls_of_grains_with_a_state_are_held_and_fail_after_a_long_outage()
    {
        var seen = 0;
        await StartAsync(0, silo => _gate.AddToDefault(
                silo.AddIncomingGrainCallFilter(call =>
                {
                    Interlocked.Add(ref seen, call.Grain is LeasedPurseGrain ? 1 : 0);
                    return call.Invoke();
                })
            ));
        Assert.Equal(0, await Purse(0).Get());
        Assert.Null(SingleActivationStatus.FindObstacle(_silos[0]));

        _gate.EndLease();
        var held = Purse(0).Get();
        Assert.Equal("s1", await Grains(0).GetGrain<IPlaceGrain>("k").Where());
        await _gate.LoseNextAsync();
        Assert.Equal((false, 1), (held.IsCompleted, seen));
        _gate.IsShut = false;
        Assert.Equal(0, await held);

        _gate.IsLongOutage = true;
        _gate.EndLease();
        await Assert.ThrowsAsync<RaftUnavailableException>(Purse(0).Get);
        Assert.Equal("s1", await Grains(0).GetGrain<IPlaceGrain>("other").Where());
    }

    [Fact]
    public async Task A_grain_whose_provider_reads_locally_needs_no_lease()
    {
        await StartAsync(0, silo =>
            _gate.AddToDefault(
                silo.AddRaftGrainStorageAsDefault(
                    static (RaftGrainStorageOptions storage) => storage.ReadMode = RaftReadOptions.Local
                )
            )
        );
        _hold.Release();
        await Purse(0).SetLater(5);
        _gate.IsLongOutage = true;
        _gate.EndLease();
        Assert.Equal(5, await Purse(0).Get());
    }

    [Fact]
    public async Task A_write_that_ends_without_a_lease_is_not_acknowledged()
    {
        await StartAsync(0, _gate.AddToDefault);
        var writing = Purse(0).SetLater(5);
        await Until.TrueAsync(() => _hold.Waits == 1, "the call runs");
        _gate.IsLongOutage = true;
        _gate.EndLease();
        _hold.Release();
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => writing);
    }

    [Fact]
    public async Task A_grain_that_brings_its_state_along_needs_the_lease_of_its_new_silo()
    {
        await StartAsync(0, static _ => { });
        await StartAsync(1, _gate.AddToDefault);
        Assert.Equal("s1", await Purse(0).Where());
        await Until.AsyncTrue(
            async () =>
            {
                RequestContext.Set(IPlacementDirector.PlacementHintKey, AddressOf(1));
                await Purse(0).Cast<IGrainManagementExtension>().MigrateOnIdle();
                return await Purse(0).Where();
            },
            static silo => silo == "s2"
        );

        _gate.IsLongOutage = true;
        _gate.EndLease();
        await Assert.ThrowsAsync<RaftUnavailableException>(Purse(0).Get);
    }

    [Fact]
    public async Task A_group_refuses_the_write_of_a_call_that_was_running_when_its_silo_was_evicted()
    {
        await StartAsync(0, static _ => { });
        await StartAsync(1, _gate.AddToDefault);
        var writing = Purse(1).SetLater(5);
        await Until.TrueAsync(() => _hold.Waits == 1, "the call runs");

        // The second silo hears nothing of its eviction, which waits an hour for the lease, and its clock stands.
        _gate.IsShut = true;
        await _gate.LoseNextAsync();
        await Until.AsyncTrue(
            () => SetLeaseAsync(1, LeaseRecord.Of(TimeSpan.FromHours(1)).DeclaredDead),
            static isSet => isSet
        );
        var declarations = _silos[0].GetRequiredService<DeathDeclarations>();
        await Until.TrueAsync(() => declarations.Remaining(AddressOf(1)) > TimeSpan.Zero, "the first silo knows");
        _hold.Release();

        await Assert.ThrowsAnyAsync<OrleansException>(() => writing);
        var stored = new GrainState<Purse>();
        await _silos[0].GetRequiredService<IGrainStorage>().ReadStateAsync("purse", Purse(0).GetGrainId(), stored);
        Assert.False(stored.RecordExists);

        // As a silo of the last release has it. This also lets the silo stop in order.
        await Until.AsyncTrue(() => SetLeaseAsync(1, default), static isSet => isSet);
        await _silos[0].GetRequiredService<IMembershipTable>().ReadAllAsync(CancellationToken.None);
        Assert.EndsWith("have restarted with this release: s2.", SingleActivationStatus.FindObstacle(_silos[0]));
    }

    [Theory]
    [InlineData("another clustering", false)]
    [InlineData("a default directory", false)]
    [InlineData("the distributed directory", true)]
    [InlineData("a named distributed directory", true)]
    public async Task The_application_may_add_its_own_choice_before_or_after(string choice, bool isDistributed)
    {
        foreach (var isBefore in (bool[])[true, false])
        {
            await _silos.StartAsync([0], (silo, _) =>
            {
                var chosen = isBefore ? Choose(silo).UseRaft() : Choose(silo.UseRaft());
                chosen.AddRaft(static raft => raft.InMemory = true).Services.AddSingleton(_hold);
                if (choice != "another clustering")
                {
                    chosen.Configure<RaftClusteringOptions>(clustering => AddVoter(clustering, $"{isBefore}"));
                }
            });
            Assert.Equal(0, await Purse(0).Get());
            Assert.Equal(isDistributed, DefaultDirectory.IsDistributed(_silos[0]));
            await _silos.StopAsync(0);
        }

#pragma warning disable ORLEANSEXP003 // As an application that has chosen it.
        ISiloBuilder Choose(ISiloBuilder silo) =>
            choice switch
            {
                "another clustering" => silo.UseLocalhostClustering(_silos.EndpointOf(0).Port, 0),
                "a default directory" => silo.AddGrainDirectory("default", static (_, _) => new TrustingDirectory()),
                "the distributed directory" => silo.AddDistributedGrainDirectory(),
                _ => silo.AddDistributedGrainDirectory("named"),
            };
#pragma warning restore ORLEANSEXP003
    }

    private IGrainFactory Grains(int silo) => _silos[silo].GetRequiredService<IGrainFactory>();

    private IPurseGrain Purse(int silo) => Grains(silo).GetGrain<IPurseGrain>("ann");

    private SiloAddress AddressOf(int silo) => _silos[silo].GetRequiredService<ILocalSiloDetails>().SiloAddress;

    // Writes past the rules on evictions.
    private async Task<bool> SetLeaseAsync(int silo, LeaseRecord lease)
    {
        var client = _silos[0].GetRequiredService<ClusteringNode>().Client;
        var table = await client.ReadAsync(isLinearizable: true, CancellationToken.None);
        var row = table.Rows[AddressOf(silo).ToParsableString()];
        var command = new TableCommand
        {
            Kind = TableCommandKind.Update,
            Row = row with { FaultZone = lease.Value },
            Version = table.Version + 1,
            VersionETag = table.VersionETag,
            RowETag = row.ETag,
        };
        return await client.ChangeAsync(command, CancellationToken.None) is TableResult.Done;
    }

    private void AddVoter(RaftClusteringOptions clustering, string folder)
    {
        clustering.Voters["s1"] = $"127.0.0.1:{_voterPort}";
        clustering.DataDirectory = Path.Combine(_data.Path, folder);
    }

    private Task StartAsync(int index, Action<ISiloBuilder> configure) => _silos.StartAsync([index], (silo, _) =>
        {
            silo.Services.AddSingleton(_hold);
            silo.UseRaftClustering(clustering => AddVoter(clustering, LocalSilos.NameOf(index)))
                .AddRaft(raft =>
                {
                    raft.InMemory = true;
                    raft.HoldsReplicas = index == 0;
                    raft.RequestTimeout = TimeSpan.FromSeconds(index == 0 ? 10 : 5);
                })
                .AddRaftGrainStorageAsDefault(static (RaftGrainStorageOptions storage) => storage.Groups = 1);
            configure(silo);
        });

    private sealed class TrustingDirectory : IGrainDirectory
    {
        public Task<GrainAddress?> Register(GrainAddress address) => Task.FromResult<GrainAddress?>(address);

        public Task<GrainAddress?> Lookup(GrainId grainId) => Task.FromResult<GrainAddress?>(null);

        public Task Unregister(GrainAddress address) => Task.CompletedTask;

        public Task UnregisterSilos(List<SiloAddress> siloAddresses) => Task.CompletedTask;
    }
}
