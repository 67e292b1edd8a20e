using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A change reaches the catalog when its reasons no longer hold.</summary>
internal static class CatalogScenarios
{
    // docs/safety/commands.md#catalog-changes
    [Scenario(Seeds = 1)]
    public static async Task A_change_that_is_delayed_does_not_undo_that_of_another_silo(World world)
    {
        var cluster = new SimCluster(world, new Mix { Groups = 1 }, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var leader = cluster.LeaderOf(CatalogGroups.MetaId)!;
        var (slow, hasPlanned) = (cluster.Active.First(one => one != leader), false);
        var delayed = RecordDamageAsync(slow, "first", () =>
        {
            cluster.Network.Cuts.AddRange(hasPlanned ? [] : [(from, _) => from == slow.Machine]);
            hasPlanned = true;
        });
        await world.UntilAsync("no change is planned", Seconds(10), () => hasPlanned ? null : "none is");
        await RecordDamageAsync(leader, "second", static () => { });
        cluster.Network.Cuts.Clear();
        await delayed;
        Assert.Equal("second first", BackupMetadata.Parse(cluster.Catalog!.BackupMetadata).Damaged);
        cluster.Destroy();
    }

    // docs/safety/history.md#autopilot
    [Scenario(Seeds = 1)]
    public static async Task A_move_is_not_called_off_in_favour_of_a_replica_whose_directory_was_lost(World world)
    {
        var cluster = new SimCluster(world, new Mix { Groups = 1 }, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var (group, wiped) = (new RaftGroupId(SiloServices.Storage, 0), cluster["s3"]);
        var lost = cluster.Catalog!.PlacementOf(group)!.StayingOn(wiped.Name)!;

        // The new replica does not catch up, so the lost one stays in the placement.
        wiped.Kill();
        wiped.Disk.Wipe();
        cluster.Network.Lagging.Add((wiped, group));
        wiped.Start();
        await world.UntilAsync("the directory is not replaced", Health.Limit, () =>
            cluster.Catalog!.BindingOf(wiped.Name)!.Store == lost.Store ? "the lost one is still bound" : null
        );
        Assert.Contains(cluster.Catalog!.PlacementOf(group)!.Replicas, one => one.Replica == lost.Replica);

        var leave = new CatalogStep.Move(new PlacementChange(group, [], [wiped.Name]));
        var change = new CatalogChange(null, [leave, new CatalogStep.Keep(group, lost.Replica)]);
        var silo = cluster["s1"].Silo!;
        var (isDecided, refusal) = await silo.Process.CallAsync(() =>
            silo.Local.Opened.Control.TryProposeAsync(change, default)
        );
        Assert.True(isDecided && refusal is not null, "the lost replica stays");
        cluster.Network.Lagging.Clear();
        await Health.AwaitAsync(cluster);
        cluster.Destroy();
    }

    private static Task RecordDamageAsync(SimSilo silo, string backup, Action onPlanned) =>
        silo.Process.CallAsync(() =>
            silo
                .Services.GetRequiredService<BackupMetadataStore>()
                .ChangeAsync(
                    notes =>
                    {
                        onPlanned();
                        return notes.IsDamaged(backup) ? notes : notes.WithDamage(backup, isDamaged: true);
                    },
                    default
                )
        );
}
