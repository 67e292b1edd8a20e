using System.Buffers;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Journaling;
using Orleans.Raft.Journaling;
using Orleans.Raft.Storage.Streams;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Families that an operator drops, and whose names are used again.</summary>
internal static class DropScenarios
{
    private const string Name = "audit";

    [Scenario(Seeds = 2)]
    public static async Task A_dropped_family_leaves_no_data_and_its_name_can_be_used_again(World world)
    {
        var users = new HashSet<string>(Scene.Names(4));
        using var silos = await StartAsync(world, users);

        // A silo remembers the number of a replica that has left it.
        await silos.StartAsync(3);
        await silos.UntilDoneAsync(() => silos.Group(0, 1, Name).ReplaceReplicaAsync("s1", "s4", null, default));
        await silos.UntilDoneAsync(() => silos.Group(0, 1, Name).ReplaceReplicaAsync("s4", "s1", null, default));
        await RefusedAsync(silos, "is still registered on s1, s2, s3, s4");
        users.Clear();
        await RestartAsync(silos, 0, 1, 2, 3);
        await silos.StopAsync(2);
        await RefusedAsync(silos, "is registered on s3. Start the silos that are down");
        await silos.StartAsync(2);

        var plan = await DropAsync(silos);
        await silos.UntilAsync(
            () => silos[0].Process.CallAsync(() => silos[0].Local.Opened.Drops.FindUnerasedAsync(plan)),
            static left => left.Length == 0
        );
        foreach (var silo in silos.Running)
        {
            await silos.UntilCheckAsync(silo, "raft", HealthStatus.Healthy);
            var stores = silos[silo].Local.Opened.Shared;
            Assert.DoesNotContain(stores.Store.Groups, static group => group.Name == Name);
            Assert.Subset(
                silos[silo].Replicas.Select(static replica => replica.Generation).ToHashSet(),
                stores.StateStore.Generations.ToHashSet()
            );
        }

        users.UnionWith(Scene.Names(4));
        await RestartAsync(silos, 0, 1, 2, 3);
        await AssertEmptyAndWorkingAsync(silos);
    }

    [Scenario(Seeds = 4)]
    public static async Task Silos_that_crash_in_a_drop_and_register_the_name_again_never_serve_the_old_data(
        World world
    )
    {
        var users = new HashSet<string>(Scene.Names(3));
        using var silos = await StartAsync(world, users);
        users.Clear();
        await RestartAsync(silos, 0, 1, 2);

        // The drop is committed, and no silo gets the time to carry it out.
        var (process, drops) = (silos[0].Process, silos[0].Local.Opened.Drops);
        var plan = await process.CallAsync(() => drops.PlanAsync(Name, default));
        _ = Outcomes.OfAsync(process.CallAsync(() => drops.DropAsync(Name, plan.Confirmation, default)));
        while (silos.Running.All(silo => silos[silo].Local.Opened.Catalog.Current!.Dropped.IsEmpty))
        {
            await world.WaitAsync(TimeSpan.FromMicroseconds(20));
        }

        silos.Cluster.Machines.Take(3).ToList().ForEach(static machine => machine.Kill());
        users.UnionWith(Scene.Names(3));
        await silos.StartAsync(0, 1, 2);
        await AssertEmptyAndWorkingAsync(silos);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_removed_silo_that_returns_with_a_dropped_family_deletes_it(World world)
    {
        var users = new HashSet<string>(Scene.Names(3));
        using var silos = await StartAsync(world, users);
        await silos.StartAsync(3);
        users.ExceptWith(["s1", "s2"]);
        await RestartAsync(silos, 0, 1);
        await silos.StopAsync(2);
        await silos.UntilDoneAsync(() => silos.Management(0).RemoveSiloAsync("s3"));
        await DropAsync(silos);

        var machine = silos.Cluster.Machines[2];
        machine.Start();
        var first = machine.Silo!;
        await silos.UntilAsync(() => !first.Process.IsAlive || first.IsActive);
        Assert.False(first.IsActive);
        Assert.Contains(silos.Warnings, static line =>
            line.StartsWith("Raft on s3: has deleted its 2", StringComparison.Ordinal)
        );

        users.Clear();
        await silos.UntilAsync(() => machine.Silo!.IsActive);
        Assert.DoesNotContain(silos[2].Local.Opened.Shared.Store.Groups, static group => group.Name == Name);
    }

    [Scenario(Seeds = 1)]
    public static async Task Dropped_reminders_streams_and_journals_begin_empty_and_no_old_token_or_ETag_matches(
        World world
    )
    {
        var (isRegistered, grain, queue) = (
            true,
            GrainId.Create(Name, "a"),
            new RaftGroupId($"{FamilySettings.Streams}-{Name}", 0)
        );
        using var silos = new Scene(world, 3, orleans => _ = isRegistered ? AddFeatures(orleans) : orleans);
        await silos.StartAsync(0, 1, 2);
        var old = await UseAsync();
        var names = silos.Cluster.Catalog!.Families.Select(static family => family.Name).ToList();

        isRegistered = false;
        await RestartAsync(silos, 0, 1, 2);
        foreach (var name in names.Where(static name => name != CatalogGroups.MetaId.Name))
        {
            await DropAsync(silos, name);
        }

        isRegistered = true;
        await RestartAsync(silos, 0, 1, 2);
        Assert.True((await UseAsync()).Token > old.Token, "a token was given out again");
        Assert.False(await silos.Service<IReminderTable>(0).RemoveRow(grain, Name, old.ETag));

        // Finds each feature empty, and stores one item in it.
        async Task<(string ETag, long Token)> UseAsync()
        {
            await silos.BecomeWholeAsync(queue.Name);
            var (silo, reminders) = (silos[0], silos.Service<IReminderTable>(0));
            Assert.Empty((await reminders.ReadRows(0, 0)).Reminders);
            var etag = await reminders.UpsertRow(
                new()
                {
                    GrainId = grain,
                    ReminderName = Name,
                    StartAt = DateTime.UnixEpoch,
                    Period = Seconds(60),
                }
            );
            await silo.Process.CallAsync(async () =>
            {
                var journals = silo.Services.GetRequiredKeyedService<RaftJournalStorage>(
                    RaftJournalingHostingExtensions.DefaultName
                );
                Assert.Equal(0, await journals.ListAsync().CountAsync());
                await journals.CreateStorage(new JournalId(Name)).AppendAsync(new ReadOnlySequence<byte>([1]), default);
                Assert.Equal(1, await journals.ListAsync().CountAsync());
                await silo
                    .Services.GetRequiredKeyedService<StreamQueues>(Name)
                    .PublishAsync(StreamId.Create(Name, "a"), [], default);
            });
            var rows = silos.Cluster.LeaderOf(queue)!.Local.Opened.Groups.ReplicaOf(queue)!.Rows;
            var head = new LocalQueue(QueueKeys.Of(0, 1), () => rows).ReadHead();
            Assert.Equal(1, head.Entries);
            return (etag!, head.First);
        }
    }

    private static ISiloBuilder AddFeatures(ISiloBuilder orleans) =>
        orleans
            .UseRaftReminderService(static reminders => reminders.Groups = 1)
            .AddRaftJournalStorage(static journals => journals.Groups = 1)
            .AddRaftStreams(
                Name,
                static streams => streams.Groups = 1,
                static stream => stream.ConfigureStreamPubSub(Orleans.Streams.StreamPubSubType.ImplicitOnly)
            );

    private static async Task<Scene> StartAsync(World world, HashSet<string> users)
    {
        var silos = new Scene(world, 4, orleans =>
            _ = users.Contains(world.Running.Name) ? orleans.AddPairs(1).AddPairs(2, family: Name) : orleans.AddPairs(1)
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Name);
        await SetAsync(silos.Group(0), "k", "kept");
        await SetAsync(silos.Group(0, 1, Name), "k", "old");
        return silos;
    }

    private static async Task RestartAsync(Scene silos, params int[] order)
    {
        foreach (var silo in order)
        {
            await silos.StopAsync(silo);
            await silos.StartAsync(silo);
            await silos.UntilAsync(() => silos[silo].Local.Opened.Progress.IsSettled);
        }
    }

    private static async Task<DropPlan> DropAsync(Scene silos, string name = Name)
    {
        var (process, drops) = (silos[0].Process, silos[0].Local.Opened.Drops);
        var plan = await silos.UntilAsync(
            () => process.CallAsync(() => drops.PlanAsync(name, default)),
            static _ => true
        );
        return await process.CallAsync(() => drops.DropAsync(name, plan.Confirmation, default));
    }

    private static async Task RefusedAsync(Scene silos, string reason)
    {
        var refusal = await Assert.ThrowsAnyAsync<RaftException>(() =>
            silos[0].Process.CallAsync(() => silos[0].Local.Opened.Drops.PlanAsync(Name, default))
        );
        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    private static async Task AssertEmptyAndWorkingAsync(Scene silos)
    {
        Assert.Equal("", await silos.UntilAsync(() => SetAsync(silos.Group(0, 1, Name), "k", "new"), static _ => true));
        await silos.BecomeWholeAsync(Name);
        await RestartAsync(silos, 0, 1, 2);
        Assert.Equal("new", await GetAsync(silos.Group(1, 1, Name), "k"));
        Assert.Equal("kept", await GetAsync(silos.Group(1), "k"));
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Healthy);
    }
}
