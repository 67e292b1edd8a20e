using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Core.Internal;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.Placement;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>Two silos with the provider, and a third that has all grain classes and no Raft.</summary>
[Trait("Pace", "Light")]
public sealed class MixedSilosTests : IAsyncLifetime
{
    private readonly WarningLines _plainWarnings = new(category: "Orleans");
    private readonly SiloSet _silos;

    public MixedSilosTests() => _silos = new SiloSet(3, (orleans, silo) =>
        {
            if (silo < 2)
            {
                orleans.AddRaft(SiloSet.InMemory(2)).AddRaftGrainStorageAsDefault(storage => storage.Groups = 2);
            }
            else
            {
                orleans.Services.AddSingleton<ILoggerProvider>(_plainWarnings);
            }
        });

    public async Task InitializeAsync()
    {
        await _silos.StartAsync(0, 1, 2);
        await Until.AsyncTrue(_silos.Management(0).GetGroupsAsync, groups => groups.Count(group => group.IsWhole) == 3);
        await Until.AsyncTrue(
            () => Task.FromResult(_silos[0].GetRequiredService<IClusterManifestProvider>().Current.Silos.Count),
            known => known == 3
        );
    }

    public async Task DisposeAsync() => await _silos.DisposeAsync();

    [Fact]
    public async Task Hints_place_and_migrate_grains_but_not_onto_a_silo_without_the_provider()
    {
        var grains = _silos[0].GetRequiredService<IGrainFactory>();
        for (var key = 0; key < 10; key++)
        {
            var grain = grains.GetGrain<IPlacedGrain>(key);
            Hint(key % 2);
            Assert.Equal($"s{(key % 2) + 1}", await grain.Where());

            var other = 1 - (key % 2);
            Hint(other);
            await grain.AsReference<IGrainManagementExtension>().MigrateOnIdle();
            RequestContext.Clear();
            await Until.AsyncTrue(grain.Where, silo => silo == $"s{other + 1}");

            Hint(2);
            Assert.NotEqual("s3", await grains.GetGrain<IPlacedGrain>(100 + key).Where());
        }
    }

    [Fact]
    public async Task A_silo_without_Raft_is_asked_once_and_then_left_alone()
    {
        await _silos.Management(0).GetSilosAsync();
        var before = Unknown();
        for (var round = 0; round < 20; round++)
        {
            var silos = await _silos.Management(0).GetSilosAsync();
            Assert.Equal(["s1", "s2", "s3"], silos.Select(silo => silo.Silo));
        }

        Assert.NotEqual(0, before);
        Assert.Equal(before, Unknown());

        // After a restart the silo has another address, and might have Raft.
        await _silos.StopAsync(2);
        await _silos.StartAsync(2);
        await Until.AsyncTrue(_silos.Management(0).GetSilosAsync, _ => Unknown() > before);

        int Unknown() =>
            _plainWarnings.Lines.Count(line => line.Contains("unknown SystemTarget", StringComparison.Ordinal));
    }

    private void Hint(int silo) =>
        RequestContext.Set(
            IPlacementDirector.PlacementHintKey,
            _silos[silo].GetRequiredService<ILocalSiloDetails>().SiloAddress
        );
}
