using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Outbox;
using Orleans.Storage;
using Orleans.Streams;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Situations of the outbox that random faults bring about too seldom.</summary>
internal static class OutboxScenarios
{
    private static readonly Mix Alone = new()
    {
        Silos = 1,
        Founders = 1,
        Groups = 1,
        Work = Work.Bank,
        HasTinyQueues = true,
    };

    private static IAsyncStream<Payment> Payments => SimActivation.StreamOf<Payment>(StreamId.Create("payments", "c"));

    // The clear stores the events of the uncertain write. If that write applied afterwards, they would be published twice.
    [Scenario(Seeds = 1)]
    public static async Task A_clear_keeps_an_uncertain_first_write_from_applying(World world)
    {
        var mix = new Mix
        {
            Work = Work.Bank,
            DeletesOnClear = true,
            Groups = 1,
        };
        var cluster = new SimCluster(world, mix, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var leader = cluster.LeaderOf(new RaftGroupId(SiloServices.Storage, 0));
        var (silo, id) = (cluster.Active.First(one => one != leader), GrainId.Create("account", "a"));
        var (earlier, account) = (
            await ActivateAsync(silo, GrainId.Create("account", "b")),
            await ActivateAsync(silo, id)
        );

        // A silo's first write needs other answers before it can be sent.
        await PayAsync(earlier);
        cluster.Network.Cuts.Add((from, _) => from == silo.Machine);
        var writing = PayAsync(account);
        Assert.Equal(Outcome.Unknown, await Outcomes.OfAsync(writing));
        cluster.Network.Cuts.Clear();
        await Health.AwaitAsync(cluster);
        await silo.Process.CallAsync(() => account.CallAsync(() => account.Persistent.ClearStateAsync()));

        // This write expects what the uncertain one does.
        var storage = silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);
        var late = silo.Process.CallAsync(() =>
            storage.WriteStateAsync(SimActivation.StateName, id, new GrainState<Account>(new()))
        );
        Assert.Equal(Outcome.Conflict, await Outcomes.OfAsync(late));
        cluster.Destroy();
    }

    [Scenario(Seeds = 1)]
    public static async Task Both_halves_of_a_split_relay_their_events_of_one_run(World world)
    {
        var cluster = new SimCluster(world, Alone, new SimSink(world));
        var rows = new RowMonitor(cluster);
        var paid = await FillAsync(cluster, payments: 200, bytes: 0);
        await SplitAndDrainAsync(cluster, rows, paid);
    }

    // Together, the lanes have more events than two lanes and the queue can take with their reserves.
    [Scenario(Seeds = 1)]
    public static async Task A_cycle_drains_after_a_restore_has_merged_full_lanes(World world)
    {
        var mix = Alone with { HasTinyReserves = true };
        var source = new SimCluster(world, mix with { Groups = 40 }, new SimSink(world));
        var paid = await FillAsync(source, payments: 200, bytes: 3600);
        Assert.InRange(paid.Count, 70, 100);
        await RestoreAndDrainAsync(source, mix, paid);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_backup_has_the_pending_events_of_a_group_that_fill_several_pages(World world)
    {
        var mix = Alone with
        {
            ConfigureMore = static silo =>
                silo.Services.Configure<RaftGrainStorageOptions>(SiloServices.Storage, static storage =>
                    storage.MaxOutboxBytes = 400 << 10
                ),
        };
        var source = new SimCluster(world, mix, new SimSink(world));
        var paid = await FillAsync(source, payments: 130, bytes: 3600);
        Assert.InRange(paid.Count, 100, 129);
        await RestoreAndDrainAsync(source, mix, paid);
    }

    // The queue rejects events then too, but a page with gaps could wait until the restore has ended.
    [Scenario(Seeds = 1)]
    public static async Task The_relay_reads_no_lane_during_a_restore(World world)
    {
        var routed = 0;
        var mix = Alone with { ConfigureMore = silo => WatchedQueues.AddTo(silo.Services, () => routed++) };
        var cluster = new SimCluster(world, mix, new SimSink(world));
        await FillAsync(cluster, payments: 200, bytes: 0);
        var silo = cluster.Active.Single();
        await RestoreScenarios.BeginRestoreAsync(world, silo);
        await world.WaitAsync(Seconds(1));

        routed = 0;
        await world.WaitAsync(Seconds(20));
        Assert.Equal(0, routed);

        silo.Services.GetRequiredService<BackupContext>().Runs.Clear();
        await world.UntilAsync("the relay does not go on", Seconds(30), () => routed > 0 ? null : "it reads no event");
        cluster.Destroy();
    }

    private static async Task RestoreAndDrainAsync(SimCluster source, Mix mix, List<int> paid)
    {
        var backup = await source.CallAsync(static silo =>
            silo.Services.GetRequiredService<IRaftBackups>().CreateAsync()
        );
        source.Destroy();

        var restored = new SimCluster(source.World, mix with { WaitsForRestore = true }, source.Sink, prefix: "r");
        var rows = new RowMonitor(restored);
        await new RestoreTrial(restored, backup, notes: []).RunAsync();
        await SplitAndDrainAsync(restored, rows, paid);
    }

    // Pays without a subscriber, until the queue and the lanes are full. Returns the payments that were accepted.
    private static async Task<List<int>> FillAsync(SimCluster cluster, int payments, int bytes)
    {
        await Health.AwaitAsync(cluster);
        var paid = new List<int>();
        for (var serial = 0; serial < payments; serial++)
        {
            var payment = new Payment(serial, "a", [], Hops: 2, new byte[bytes]);
            paid.AddRange(await PayOnceAsync(cluster, payment, isDelivery: false) is Outcome.Done ? [serial] : []);
        }

        Assert.InRange(paid.Count, 1, payments - 1);
        return paid;
    }

    // The subscriber passes each payment on to its own stream, until it has no hops left.
    private static async Task SplitAndDrainAsync(SimCluster cluster, RowMonitor rows, List<int> paid)
    {
        await new Operator(cluster).Begin(Fault.Split, new RaftGroupId(SiloServices.Storage, 0));
        await Health.AwaitAsync(cluster);
        Assert.Equal(2, cluster.Catalog!.FamilyOf(SiloServices.Storage)!.Count);
        var arrived = new List<int>();
        var agents = new QueueAgents(cluster, async (_, _, payment) =>
        {
            arrived.AddRange(payment.Hops == 0 ? [payment.Serial] : []);
            return payment.Hops == 0
                || await PayOnceAsync(cluster, payment with { Hops = payment.Hops - 1 }, isDelivery: true)
                    is Outcome.Done;
        });
        agents.MayRest = false;
        agents.Start();
        await cluster.World.UntilAsync("payments do not arrive", Seconds(120), () =>
            arrived.Count >= paid.Count ? null : $"{arrived.Count} of {paid.Count} have"
        );
        agents.Stop();
        Assert.Equal(paid, arrived.Order());
        await rows.CheckOwnersAsync();
        cluster.Destroy();
    }

    private static async Task<Outcome> PayOnceAsync(SimCluster cluster, Payment payment, bool isDelivery)
    {
        var account = await ActivateAsync(await cluster.AnyAsync(), GrainId.Create("account", $"{payment.Serial}"));
        return await Outcomes.OfAsync(
            account.Silo.Process.CallAsync(() =>
                account.CallAsync(() =>
                {
                    if (isDelivery)
                    {
                        DeliveryContext.Set();
                    }

                    return account.Outbox.WriteAsync([RaftOutboxEvent.Create(Payments, payment)]);
                })
            )
        );
    }

    private static Task<SimActivation> ActivateAsync(SimSilo silo, GrainId id) =>
        silo.Process.CallAsync(async () =>
        {
            var activation = new SimActivation(silo, id, isReentrant: false);
            await activation.CallAsync(static () => Task.CompletedTask);
            return activation;
        });

    private static Task PayAsync(SimActivation account) =>
        account.Silo.Process.CallAsync(() =>
            account.CallAsync(() =>
            {
                account.Outbox.Add(Payments, new Payment(1, "a", [], 0, []));
                return account.Persistent.WriteStateAsync();
            })
        );

    // Tells of each event for which the queue is looked up.
    private sealed class WatchedQueues(IRelayQueues queues, Action onRouted) : IRelayQueues
    {
        public IRelayQueues WithReserve => new WatchedQueues(queues.WithReserve, onRouted);

        public static void AddTo(IServiceCollection services, Action onRouted)
        {
            var create = services
                .Last(static one => one.ServiceType == typeof(IRelayQueues))
                .KeyedImplementationFactory!;
            services.AddKeyedSingleton<IRelayQueues>(SiloServices.Streams, (provider, key) =>
                new WatchedQueues((IRelayQueues)create(provider, key), onRouted)
            );
        }

        public void RequireFit(StreamId stream, int bytes) => queues.RequireFit(stream, bytes);

        public void RequireFittingKey(StreamId stream) => queues.RequireFittingKey(stream);

        public ValueTask<int> QueueOfAsync(StreamId stream, CancellationToken cancellationToken)
        {
            onRouted();
            return queues.QueueOfAsync(stream, cancellationToken);
        }

        public ValueTask<bool> TryRelayAsync(int queue, byte[] content, CancellationToken cancellationToken) =>
            queues.TryRelayAsync(queue, content, cancellationToken);
    }
}
