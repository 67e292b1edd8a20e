using Orleans.Configuration;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Identity;

/// <summary>
/// The way to the groups when nobody is left whom the birth, or the configuration, knows
/// (docs/safety/liveness.md#finding-groups).
/// </summary>
[Trait("Pace", "Waiting")]
[Trait("Verdict", "Safety")]
public sealed class ReplacedFoundersTests : IDisposable
{
    private const int Keys = 40;

    private readonly TemporaryDirectory _directory = new();
    private string _configured = "s1";

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task When_the_founder_was_replaced_full_restarts_at_other_addresses_find_everything_whomever_the_configuration_names()
    {
        await using var silos = new SiloSet(
            3,
            (orleans, silo) =>
                orleans
                    .AddRaft(options =>
                    {
                        options.InitialSilos = [_configured];
                        options.DataDirectory = Path.Combine(_directory.Path, $"s{silo + 1}");
                    })
                    .AddRaftEngine()
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 2),
            canRestartFirst: true
        );
        await silos.StartAsync(0);
        await Task.WhenAll(
            Enumerable.Range(0, Keys).Select(key => SiloSet.SetAsync(silos.Group(0, key % 2), $"k{key}", $"v{key}"))
        );

        // Each wish is refused, with nothing changed, while something before it is still under way.
        await silos.StartAsync(1);
        await Until.AsyncTrue(() => silos.Management(1).AddSiloAsync("s2"), _ => true);
        await Until.AsyncTrue(() => silos.Management(1).RemoveSiloAsync("s1"), _ => true);
        await Until.AsyncTrue(silos.Management(1).GetSilosAsync, all =>
            all.Single(silo => silo.Silo == "s1").Replicas == 0
        );
        await silos.StopAsync(0);

        // The third silo holds nothing and has never seen the founder.
        foreach (var configured in (string[])["s1", "s2"])
        {
            await silos.StopTogetherAsync([.. silos.Running]);
            _configured = configured;
            silos.MoveAll();
            await silos.StartAsync(1, 2);
            for (var key = 0; key < Keys; key++)
            {
                Assert.Equal(
                    $"v{key}",
                    await Until.AsyncTrue(() => SiloSet.GetAsync(silos.Group(2, key % 2), $"k{key}"), _ => true)
                );
            }
        }

        Assert.Equal("v0", await SiloSet.SetAsync(silos.Group(2), "k0", "later"));
    }
}
