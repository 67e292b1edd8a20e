using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Which findings a silo gives to the silos of a large cluster that don't survey themselves.</summary>
internal static class SurveyScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_silo_gives_no_findings_until_it_can_trust_its_catalog_again(World world)
    {
        using var silos = await StartAsync(world);
        var (silo, isCut, isLost) = (silos[3], true, false);
        silos.Cluster.Asked += request => isLost = isCut && request.HasCatalog && request.Silo == silo.Name;
        silos.Cluster.Network.Cuts.Add((_, _) => Interlocked.Exchange(ref isLost, false));
        await world.WaitAsync(Seconds(1));
        await silos.InAsync(3, static one => one.Local.Opened.Catalog.Distrust());
        await SurveyAsync(silo);
        Assert.Null((await ShareAsync(silo)).Findings);

        isCut = false;
        await silos.UntilAsync(() => silo.Local.Opened.Catalog.IsComplete);
        await SurveyAsync(silo);
        Assert.NotNull((await ShareAsync(silo)).Findings);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_replica_that_was_added_after_a_round_is_not_missed_in_its_findings(World world)
    {
        using var silos = await StartAsync(world);
        var silo = silos[3];
        await SurveyAsync(silo);

        // A real move could not be fitted between two rounds with certainty.
        var known = silo.Local.Opened.Catalog.Current!;
        var before = known.PlacementOf(new RaftGroupId(Pairs.Family, 0))!;
        var replaced = before.Replicas[0] with { Replica = new(before.NextReplica) };
        var after = before with { Replicas = before.Replicas.SetItem(0, replaced) };
        var later = known with
        {
            Version = known.Version + 1,
            Placements = known.Placements.SetItem(after.Group, after),
        };
        await silos.InAsync(3, one => one.Local.Opened.Catalog.Take(later));

        Assert.Empty(FindingsCodec.Read((await ShareAsync(silo)).Findings).UnderReplicated);
        Assert.Equal([after.Group], silo.Local.Opened.Survey.Judge().UnderReplicated.AsEnumerable());
    }

    // The fourth silo has no replica of the control group.
    private static async Task<Scene> StartAsync(World world)
    {
        var silos = new Scene(world, 4, static orleans => orleans.AddPairs(1));
        await silos.StartAsync(0, 1, 2, 3);
        await Health.AwaitAsync(silos.Cluster);
        return silos;
    }

    private static async Task SurveyAsync(SimSilo silo)
    {
        // The first call may join a round that has begun earlier.
        for (var round = 0; round < 2; round++)
        {
            await silo.Machine.World.WaitAsync(Millis(200));
            await silo.Process.CallAsync(() => silo.Local.Opened.Survey.JudgeAfterRoundAsync(default));
        }
    }

    private static Task<PeerAnswer> ShareAsync(SimSilo silo) =>
        silo.Process.CallAsync(silo.Local.Opened.Survey.ShareAsync);
}
