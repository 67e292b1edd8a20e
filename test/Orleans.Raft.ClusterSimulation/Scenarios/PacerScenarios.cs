using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>How background work yields to callers.</summary>
internal static class PacerScenarios
{
    private static readonly TimeSpan Step = Millis(20);

    [Scenario(Seeds = 1)]
    public static async Task All_work_of_a_silo_shares_one_allowance(World world)
    {
        var cluster = new SimCluster(
            world,
            new Mix
            {
                Silos = 1,
                Founders = 1,
                Groups = 1,
            },
            new SimSink(world)
        );
        await Health.AwaitAsync(cluster);
        await cluster.CallAsync(async silo =>
        {
            var (time, restraint) = (silo.Local.Time, 0);
            var pacer = new Pacer(time, () => restraint);
            Assert.InRange(await ShareAsync(workers: 8, isUrgent: false), 7, 8.5);
            restraint = 6;
            Assert.InRange(await ShareAsync(workers: 1, isUrgent: false), 0.45, 0.55);
            Assert.InRange(await ShareAsync(workers: 8, isUrgent: false), 0.45, 0.55);
            Assert.InRange(await ShareAsync(workers: 8, isUrgent: true), 7, 8.5);

            // A rest ends when callers no longer need it.
            var (began, rest) = (world.Now, pacer.RestAsync(Seconds(1), default));
            Assert.False(rest.IsCompleted);
            restraint = 0;
            await rest;
            Assert.InRange(world.Now - began, TimeSpan.Zero, Millis(200));

            began = world.Now;
            await Task.WhenAll(Enumerable.Range(0, 32).Select(_ => pacer.ReadAsync(1 << 20, isUrgent: false, default)));
            Assert.InRange(world.Now - began, Seconds(1.8), Seconds(2.2));

            // How many steps have run at a time.
            async Task<double> ShareAsync(int workers, bool isUrgent)
            {
                var start = time.GetTimestamp();
                await Task.WhenAll(Enumerable.Range(0, workers).Select(_ => WorkAsync(isUrgent)));
                return workers * 20 * Step / time.GetElapsedTime(start);
            }

            async Task WorkAsync(bool isUrgent)
            {
                for (var steps = 0; steps < 20; steps++)
                {
                    await Deadline.After(Step, time).TryPauseAsync(Step, default);
                    await pacer.RestAsync(Step, weight: 1, () => isUrgent, default);
                }
            }
        });
        cluster.Destroy();
    }

    [Scenario(Seeds = 1)]
    public static async Task Callers_restrain_the_other_silos_and_background_work_does_not(World world)
    {
        var cluster = new SimCluster(world, new Mix { Groups = 1 }, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var (caller, other) = (cluster.Machines[0].Silo!, cluster.Machines[1].Silo!.Local.Opened.Load);

        Assert.Equal(0, await caller.Process.CallAsync(() => CallAsync(isBackground: true)));
        Assert.Equal(SiloLoad.MostRestraint, await caller.Process.CallAsync(() => CallAsync(isBackground: false)));
        await world.UntilAsync("the restraint outlasts the callers", Seconds(4), () => other.Restraint > 0 ? "" : null);
        cluster.Destroy();

        // Returns the other silo's restraint during the first probe.
        async Task<int> CallAsync(bool isBackground)
        {
            if (isBackground)
            {
                Pacer.EnterBackground();
            }

            var storage = caller.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);
            var end = Deadline.After(Seconds(1), caller.Local.Time);
            while (await end.TryPauseAsync(Millis(5), default))
            {
                await storage.ReadStateAsync("note", GrainId.Create("note", "a"), new GrainState<Note>());
            }

            return other.Restraint;
        }
    }
}
