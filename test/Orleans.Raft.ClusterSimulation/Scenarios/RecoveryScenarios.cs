using Orleans.Raft.Storage.Streams;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Five silos with three copies of each group, two of which are lost. The control group is on s1 to s3.</summary>
internal static class RecoveryScenarios
{
    private const int Groups = 5;
    private const int States = 30;

    [Scenario(Seeds = 1)]
    public static async Task After_the_loss_of_s4_and_any_founder_every_group_has_three_copies_again_and_all_its_data(
        World world
    )
    {
        for (var founder = 0; founder < 3; founder++)
        {
            await LoseAsync(world, founder, 3);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task After_the_loss_of_s5_and_any_founder_every_group_has_three_copies_again_and_all_its_data(
        World world
    )
    {
        for (var founder = 0; founder < 3; founder++)
        {
            await LoseAsync(world, founder, 4);
        }
    }

    [Scenario(Seeds = 1)]
    public static Task After_the_loss_of_s4_and_s5_every_group_has_three_copies_again_and_all_its_data(World world) =>
        LoseAsync(world, 3, 4);

    [Scenario(Seeds = 1)]
    public static async Task Groups_on_two_wiped_disks_are_recovered_onto_the_same_silos(World world)
    {
        using var silos = await StartAsync(world);
        var etags = await FillAsync(silos);
        await silos.StopAsync(3, 4);
        silos.Cluster["s4"].Disk.Wipe();
        silos.Cluster["s5"].Disk.Wipe();
        await silos.StartAsync(3, 4);
        foreach (var silo in (int[])[3, 4])
        {
            var progress = silos[silo].Local.Opened.Progress;
            await silos.UntilAsync(() => progress.IsSettled);
        }

        // The groups that have kept their majority replace their replica by themselves.
        await silos.UntilAsync(silos.Management(0).GetRecoveryPlansAsync, static plans => plans.Length == 4);
        await RecoverRunningAsync(silos, 0);
        await CheckAsync(silos, 3, etags);
        await silos.BecomeWholeAsync();
    }

    [Scenario(Seeds = 1)]
    public static async Task A_recovered_queue_gives_out_newer_tokens_than_those_of_the_entries_that_it_has_lost(
        World world
    )
    {
        using var silos = await StartAsync(world, hasStreams: true);
        await FillAsync(silos);
        var group = (await silos.Management(0).GetGroupsAsync()).First(static one =>
            one.Name == "orleans-streams-events" && one.Replicas.Count(static copy => copy.Silo is "s4" or "s5") == 2
        );
        var survivor = Enumerable.Range(0, 3).Single(silo => group.Replicas.Any(copy => copy.Silo == $"s{silo + 1}"));
        var other = (survivor + 1) % 3;
        var (kept, _) = await AppendAsync();
        await silos.StopAsync(survivor);
        await AppendAsync();
        var (lost, entries) = await AppendAsync();
        await silos.StopAsync(3, 4);
        await silos.StartAsync(survivor);
        await RecoverRunningAsync(silos, other);

        var recovered = await AppendAsync();
        Assert.InRange(lost, kept + 1, recovered.Number - 1);
        Assert.InRange(recovered.Entries, 1, entries);

        // Returns the number of a new entry, and how many the queue has then.
        Task<(long Number, long Entries)> AppendAsync() =>
            silos.UntilAsync(
                () =>
                    silos[other]
                        .Process.CallAsync(async () =>
                        {
                            var provider = silos[other].Services.GetRequiredKeyedService<StreamQueues>("events");
                            var queue = (await provider.FindAsync(default))[group.Index];
                            var entry = provider.EntryOf(StreamId.Create("marks", "one"), []);
                            Assert.True(
                                await queue.AddAsync(QueueCommandKind.Append, entry, usesReserve: false, default)
                            );
                            var head = QueueHead.Decode(await queue.ReadRowAsync(queue.Keys.Head, default));
                            return (head.Next - 1, head.Entries);
                        }),
                static _ => true
            );
    }

    private static async Task LoseAsync(World world, int one, int other)
    {
        using var silos = await StartAsync(world);
        var etags = await FillAsync(silos);
        await silos.StopAsync(one, other);
        var survivors = silos.Running.ToArray();

        await RecoverRunningAsync(silos, survivors[0]);
        await CheckAsync(silos, survivors[1], etags);
        foreach (var lost in (int[])[one, other])
        {
            await silos.UntilAsync(
                () => silos.Management(survivors[0]).RemoveSiloAsync($"s{lost + 1}"),
                static _ => true
            );
        }

        await silos.UntilAsync(silos.Management(survivors[2]).GetGroupsAsync, static groups =>
            groups.All(static group => group is { IsWhole: true, Replicas.Length: 3 })
        );
        foreach (var group in await silos.Management(survivors[2]).GetGroupsAsync())
        {
            var checksums = await silos.Management(survivors[2]).GetChecksumsAsync(group.Name, group.Index);
            Assert.NotNull(Assert.Single(checksums.Select(static checksum => checksum.Sha256).Distinct()));
        }
    }

    private static async Task RecoverRunningAsync(Scene silos, int silo)
    {
        var management = silos.Management(silo);
        var plans = await silos.UntilAsync(management.GetRecoveryPlansAsync, static plans =>
            !plans.IsEmpty && plans.All(static plan => plan.Confirmation is not null)
        );
        var refusal = await Assert.ThrowsAsync<RaftException>(() =>
            management.RecoverGroupAsync(plans[0].Name, plans[0].Index, "yes")
        );
        Assert.Contains("Nothing was changed", refusal.Message, StringComparison.Ordinal);
        await silos.UntilAsync(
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

                return await silos.HealthAsync(silo);
            },
            static health => health.Cluster.WithoutMajority.IsEmpty
        );
    }

    // Every state and group has what was written, under the same ETag, and takes a new value.
    private static async Task CheckAsync(Scene silos, int silo, string?[] etags)
    {
        for (var key = 0; key < States; key++)
        {
            var read = await silos.UntilAsync(() => silos.ReadAsync(silo, key), static _ => true);
            Assert.Equal(("first", etags[key]), (read.State!.Text, read.ETag));
            await silos.WriteAsync(silo, key, "second");
        }

        for (var group = 0; group < Groups; group++)
        {
            Assert.Equal("first", await SetAsync(silos.Group(silo, group), "k", "second"));
        }
    }

    private static async Task<string?[]> FillAsync(Scene silos)
    {
        var etags = await silos.WriteAllAsync(0, States, "first");
        for (var group = 0; group < Groups; group++)
        {
            Assert.Equal("", await SetAsync(silos.Group(0, group), "k", "first"));
        }

        // Every replica has every write, so that a recovery must lose none.
        await silos.UntilAsync(silos.Management(0).GetGroupsAsync, static groups =>
            groups.All(static group => group.IsWhole && group.Replicas.All(static replica => replica.Lag == 0))
        );
        return etags;
    }

    private static async Task<Scene> StartAsync(World world, bool hasStreams = false)
    {
        var (hasFamilies, delay) = (false, Seconds(60));
        var silos = new Scene(world, 5, orleans =>
        {
            orleans.AddRaft(options => options.ReplacementDelay = delay);
            if (hasFamilies)
            {
                orleans.AddNotes(Groups).AddPairs(Groups);
            }

            if (hasFamilies && hasStreams)
            {
                orleans.AddRaftStreams(
                    "events",
                    options => options.Groups = Groups,
                    stream => stream.ConfigureStreamPubSub(Orleans.Streams.StreamPubSubType.ImplicitOnly)
                );
            }
        });
        await silos.StartAsync(0, 1, 2, 3, 4);
        await silos.UntilAsync(() => silos.Cluster.Catalog is { } catalog && Holders.Of(catalog).Count() == 5);

        // The families come when all five silos are known, so that they are spread over all of them.
        hasFamilies = true;
        await silos.StopAsync(0, 1, 2, 3, 4);
        await silos.StartAsync(0, 1, 2, 3, 4);
        await silos.BecomeWholeAsync();
        delay = Seconds(2);
        return silos;
    }
}
