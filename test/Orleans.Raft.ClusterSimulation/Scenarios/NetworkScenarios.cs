namespace Orleans.Raft.ClusterSimulation;

/// <summary>Callers on a network that behaves badly all the time.</summary>
internal static class NetworkScenarios
{
    // A former leader refuses a command, and the next one takes it without an answer. If the refusal counted twice, the
    // caller would be told that the command has failed.
    [Scenario(Seeds = 2)]
    public static Task RepeatedRefusals(World world)
    {
        var mix = new Mix
        {
            Groups = 1,
            Faults = Fault.Transfer,
            RequestTimeout = Seconds(1),
            NetworkLatency = Millis(4),
        };
        var story = new Story(world, mix);
        var cluster = story.Cluster;
        return story.RunAsync(async load =>
        {
            cluster.Network.RepeatPercent = 100;
            for (var round = 0; round < 15; round++)
            {
                await world.WaitAsync(Seconds(2));
                load.Rush();
                var transfer = new Operator(cluster).Begin(Fault.Transfer, new RaftGroupId(SiloServices.Storage, 0));
                await world.WaitAsync(world.Random.Between(Millis(50), Millis(100)));
                cluster.Network.LossPercent = 100;
                await world.WaitAsync(Seconds(1));
                cluster.Network.LossPercent = 0;
                await transfer;
            }
        });
    }
}
