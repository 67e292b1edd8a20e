using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Tool;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Identity;

/// <summary>
/// Five silos with three copies of each group, two of which are lost. The control group is on the founders s1 to s3.
/// </summary>
[Trait("Pace", "Waiting")]
[Trait("Verdict", "Safety")]
public sealed class GroupRecoveryTests : IDisposable
{
    private const int Groups = 5;
    private const int States = 30;
    private readonly TemporaryDirectory _data = new();
    private readonly Dictionary<string, string?> _etags = [];
    private bool _hasFamilies;
    private string? _value;

    public void Dispose() => _data.Dispose();

    [Theory]
    [InlineData(0, 1)]
    public async Task After_the_loss_of_any_two_founders_every_group_has_three_copies_again_and_all_its_data(
        int one,
        int other
    )
    {
        await using var silos = await StartAsync();
        await silos.StopTogetherAsync(one, other);
        var survivors = silos.Running.ToArray();
        await silos.StopTogetherAsync(survivors);
        await RecoverStoppedAsync(silos, survivors);
        await silos.StartAsync(survivors);
        await CheckAsync(silos, survivors[1], "second");
        foreach (var lost in (int[])[one, other])
        {
            await Until.AsyncTrue(
                () => silos.Management(survivors[0]).RemoveSiloAsync($"s{lost + 1}"),
                static _ => true
            );
        }

        await Until.AsyncTrue(silos.Management(survivors[2]).GetGroupsAsync, static groups =>
            groups.All(static group => group is { IsWhole: true, Replicas.Length: 3 })
        );
        foreach (var group in await silos.Management(survivors[2]).GetGroupsAsync())
        {
            var checksums = await silos.Management(survivors[2]).GetChecksumsAsync(group.Name, group.Index);
            Assert.NotNull(Assert.Single(checksums.Select(static checksum => checksum.Sha256).Distinct()));
        }
    }

    [Theory]
    [Trait("Suite", "Nightly")]
    [InlineData(0, 2)]
    [InlineData(1, 2)]
    public Task After_the_loss_of_the_other_pairs_of_founders_every_group_has_all_its_data(int one, int other) =>
        After_the_loss_of_any_two_founders_every_group_has_three_copies_again_and_all_its_data(one, other);

    [Fact]
    public async Task Lost_silos_that_return_together_serve_the_recovered_groups_and_not_their_own_majority()
    {
        await using var silos = await StartAsync();
        await silos.StopTogetherAsync(3, 4);
        await RecoverRunningAsync(silos, 0);
        await CheckAsync(silos, 1, "second");

        // The survivors start from their records, and replay a catalog that is at first older than the recovery.
        await silos.StopTogetherAsync(0, 1, 2);
        await silos.StartAsync(0, 1, 2);
        await CheckAsync(silos, 2, "third");

        await silos.StartAsync(3, 4);
        foreach (var silo in (int[])[3, 4])
        {
            var raft = silos[silo].GetRequiredService<LocalRaft>().Opened;
            var placements = silos[0].GetRequiredService<LocalRaft>().Opened.Catalog.Current!.Placements;
            Assert.DoesNotContain(raft.Groups.Replicas, replica =>
                placements.GetValueOrDefault(replica.Group)?.Removed.Contains(replica.Id) is true
            );
        }

        await CheckAsync(silos, 4, "fourth");
        await silos.BecomeWholeAsync();
    }

    private static IGrainStorage Storage(SiloSet silos, int silo) =>
        silos[silo].GetRequiredKeyedService<IGrainStorage>("raft");

    private static async Task RecoverRunningAsync(SiloSet silos, int silo)
    {
        var management = silos.Management(silo);
        var plans = await Until.AsyncTrue(management.GetRecoveryPlansAsync, static plans =>
            !plans.IsEmpty && plans.All(static plan => plan.Confirmation is not null)
        );
        var refusal = await Assert.ThrowsAsync<RaftException>(() =>
            management.RecoverGroupAsync(plans[0].Name, plans[0].Index, "yes")
        );
        Assert.Contains("Nothing was changed", refusal.Message, StringComparison.Ordinal);
        await Until.AsyncTrue(
            async () =>
            {
                // A leader that has just lost its followers still counts as one, so its group shows up a little later.
                foreach (
                    var plan in (await management.GetRecoveryPlansAsync()).Where(static plan =>
                        plan.Confirmation is not null
                    )
                )
                {
                    Assert.Contains(
                        "Acknowledged writes that it had not received are lost",
                        plan.Description,
                        StringComparison.Ordinal
                    );
                    await management.RecoverGroupAsync(plan.Name, plan.Index, plan.Confirmation!);
                }

                return await silos[silo].GetRequiredService<LocalRaft>().GetHealthWithClusterAsync(default);
            },
            static health => health.Cluster.WithoutMajority.IsEmpty
        );
    }

    private async Task RecoverStoppedAsync(SiloSet silos, int[] survivors)
    {
        string[] arguments =
        [
            "recover",
            "--service",
            silos.Service,
            .. survivors.SelectMany(silo =>
                (string[])["--from-survivor", Path.Combine(_data.Path, $"s{silo + 1}"), "--silo", $"s{silo + 1}"]
            ),
        ];
        using var shown = new StringWriter();
        Assert.Equal(1, await CommandLine.RunAsync(arguments, new StringReader("no"), shown, TextWriter.Null));
        Assert.Contains("$meta/0 continues from the replica on", shown.ToString(), StringComparison.Ordinal);
        Assert.Contains("has a majority", shown.ToString(), StringComparison.Ordinal);

        var phrase = shown.ToString().Split("To confirm, type: ")[1];
        Assert.True(
            await CommandLine.RunAsync(arguments, new StringReader(phrase), shown, shown) == 0,
            shown.ToString()
        );
    }

    // Every state and group has what was written last, under the same ETag, and takes a new value.
    private async Task CheckAsync(SiloSet silos, int silo, string next)
    {
        var last = _value;
        for (var i = 0; i < States; i++)
        {
            var key = $"k{i}";
            var read = await Until.AsyncTrue(
                () => StorageCaller.DoAsync(Storage(silos, silo), "read", key, null, null),
                static answer => answer.Outcome == "done"
            );
            Assert.Equal((last, _etags.GetValueOrDefault(key)), (read.Text, read.ETag));
            var written = await StorageCaller.DoAsync(Storage(silos, silo), "write", key, read.ETag, next);
            Assert.Equal("done", written.Outcome);
            _etags[key] = written.ETag;
        }

        for (var group = 0; group < Groups; group++)
        {
            Assert.Equal(last ?? "", await SiloSet.SetAsync(silos.Group(silo, group), "k", next));
        }

        _value = next;
    }

    private async Task<SiloSet> StartAsync()
    {
        var silos = new SiloSet(5, Configure, canRestartFirst: true);
        await silos.StartAsync(0, 1, 2, 3, 4);
        await Until.AsyncTrue(
            () => Task.FromResult(silos[0].GetRequiredService<LocalRaft>().Opened.Catalog.Current),
            static catalog => catalog is not null && Holders.Of(catalog).Count() == 5
        );

        // The families come when all five silos are known, so that they are spread over all of them.
        _hasFamilies = true;
        await silos.StopTogetherAsync(0, 1, 2, 3, 4);
        await silos.StartAsync(0, 1, 2, 3, 4);
        await CheckAsync(silos, 0, "first");

        // Every replica has every write, so that a recovery must lose none.
        await Until.AsyncTrue(silos.Management(0).GetGroupsAsync, static groups =>
            groups.All(static group => group.IsWhole && group.Replicas.All(static replica => replica.Lag == 0))
        );
        return silos;
    }

    private void Configure(ISiloBuilder orleans, int silo)
    {
        orleans
            .AddRaftEngine()
            .AddRaft(options =>
            {
                options.InitialSilos = SiloSet.Names(3);
                options.HoldsReplicas = true;
                options.DataDirectory = Path.Combine(_data.Path, $"s{silo + 1}");
                options.ReplacementDelay = TimeSpan.FromSeconds(_value is not null ? 2 : 60);
            });
        if (_hasFamilies)
        {
            orleans
                .AddRaftGrainStorage("raft", options => options.Groups = Groups)
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = Groups);
        }
    }
}
