namespace Orleans.Raft.ClusterSimulation;

/// <summary>A silo starts from an earlier copy of its directory, while callers use all silos.</summary>
internal static class CopyScenarios
{
    [Scenario]
    public static Task A_copy_from_when_the_silo_was_alone_is_replaced_although_no_peer_has_seen_it(World world) =>
        GrowAsync(world, async (cluster, copy) =>
        {
            // The power cut makes the others forget how long the log of s1 was.
            cluster.Machines.ForEach(static machine => machine.Kill());
            cluster.Machines[1..].ForEach(static machine => machine.Start());
            await world.WaitAsync(Seconds(5));
            await RollBackAsync(cluster["s1"], copy);
            world.RequireReached(nameof(RaftEvent.CopyRecognized));
        });

    [Scenario]
    public static Task A_copy_from_when_the_silo_was_alone_and_before_its_restarts_is_rejected(World world) =>
        GrowAsync(world, async (cluster, copy) =>
        {
            var founder = cluster["s1"];
            for (var restarts = world.Random.Next(1, 4); restarts > 0; restarts--)
            {
                founder.Kill();
                founder.Start();
                await Health.AwaitAsync(cluster);
            }

            await RollBackAsync(founder, copy);
            world.RequireReached(nameof(RaftEvent.StoreRefused));
            founder.Kill();
            founder.Disk.Wipe();
            founder.Start();
        });

    // The replicas of the copy take themselves for the only ones, and need no other silo to elect themselves.
    private static Task GrowAsync(World world, Func<SimCluster, DiskContent, Task> then)
    {
        var story = new Story(
            world,
            new Mix
            {
                Silos = 1,
                Founders = 1,
                Faults = Fault.RollBack,
            }
        );
        var cluster = story.Cluster;
        return story.RunAsync(async _ =>
        {
            await world.WaitAsync(Seconds(2));
            var copy = cluster["s1"].Disk.Content.Copy();
            cluster.AddMachine().Start();
            cluster.AddMachine().Start();
            await Health.AwaitAsync(cluster);
            await then(cluster, copy);
        });
    }

    private static Task RollBackAsync(SimMachine machine, DiskContent copy)
    {
        machine.StartFrom(copy);
        return machine.World.UntilAsync("the copy does not start", Seconds(30), () =>
            machine.Silo!.IsActive ? null : "it is not active"
        );
    }
}
