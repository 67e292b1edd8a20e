using Orleans.Configuration;
using Orleans.Journaling;
using Orleans.Raft.Storage.Streams;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Cost follows the live data, and not what has passed through the cluster.</summary>
internal static class AgeScenarios
{
    private const int KeysPerGeneration = 8;
    private const string Name = "ticket";
    private const string Queues = $"{FamilySettings.Streams}-{SiloServices.Streams}";

    // Has a small limit too, and stays empty unless a restart happens to cut a batch off.
    private const string LateBatches = $"{nameof(InFlightBatches)}._late";

    // At most twelve for each group that the silo leads, if it leads any.
    private const string LoadWindows = "Watch._windows";

    // These grow up to a limit of their own, which a run does not reach.
    private static readonly string[] Limited =
    [
        "SessionTable._sessions",
        "Session.Answers",
        // The dead entries of Orleans' membership, which removes them after a week.
        "LiveSilos.Dead",
        $"table {StoredTags.QueueRows.Deleted} of {Queues}",
        $"table {StoredTags.QueueRows.DeletedOrder} of {Queues}",
        // A row for each election in a group with an outbox.
        $"table {StoredTags.QueueRows.Relayed} of {Queues}",
    ];

    [Scenario(Seeds = 1)]
    public static Task Generations(World world) => RunAsync(world, perPeriod: 4);

    [Scenario(Seeds = 0)]
    public static Task ManyGenerations(World world) => RunAsync(world, perPeriod: 25);

    // In each generation a new worker replaces all keys and leaves. In each period all holders restart but the first.
    private static async Task RunAsync(World world, int perPeriod)
    {
        var mix = new Mix
        {
            Groups = 1,
            Work = Work.Bank | Work.Reminders | Work.Journals | Work.ScheduledBackups | Work.Increments,
            ClearedRetention = Seconds(1),
            HasTinyLogs = true,
            DeadAfter = Seconds(8),

            // A replica that falls asleep drops collections which a busy one keeps.
            Hibernates = false,
            ConfigureMore = static silo =>
                silo.AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions options) =>
                    options.Indexes.Add(
                        RaftIndex.For<Note>(GrainType.Create(Name), Name).On("text", static note => note.Text)
                    )
                ),
        };
        var (cluster, samples) = (new SimCluster(world, mix, new SimSink(world)), new List<Dictionary<string, long>>());
        await Health.AwaitAsync(cluster);
        var delivered = new HashSet<long>();
        var agents = new QueueAgents(cluster, (_, number, _) =>
        {
            delivered.Add(number);
            return Task.FromResult(true);
        });
        agents.Start();
        for (var period = 0; period < 4; period++)
        {
            for (var generation = period * perPeriod; generation < (period + 1) * perPeriod; generation++)
            {
                await PassAsync(cluster, generation);
            }

            foreach (var holder in cluster.Machines[1..3])
            {
                await holder.StopAsync();
                holder.Start();
                await Health.AwaitAsync(cluster);
            }

            await world.WaitAsync(Seconds(10));
            await cluster.CallAsync(ExpireEventsAsync);
            await world.WaitAsync(Seconds(5));
            samples.Add(Measure(cluster.Machines[0].Silo!));
        }

        agents.Stop();
        cluster.Destroy();
        Assert.Equal(samples.Count * perPeriod * KeysPerGeneration, delivered.Count);
        Assert.All(Limited, name => Assert.Contains(name, samples[^1].Keys));
        var growing = string.Join(
            "; ",
            from name in samples[^1].Keys.Except([.. Limited, LateBatches, LoadWindows]).Order(StringComparer.Ordinal)
            let sizes = samples.ConvertAll(sample => sample.GetValueOrDefault(name))
            where sizes.Zip(sizes.Skip(1)).All(pair => pair.Second - pair.First >= perPeriod / 2)
            select $"{name} {string.Join(' ', sizes)}"
        );
        Assert.True(growing.Length == 0, $"These keep growing: {growing}");
    }

    private static async Task PassAsync(SimCluster cluster, int generation)
    {
        var worker = cluster.AddMachine();
        worker.HoldsReplicas = false;
        worker.Start();
        var silo = worker.Silo!;
        await cluster.World.UntilAsync("a worker does not start", Health.Limit, () =>
            silo.IsActive ? null : worker.Name
        );
        foreach (var key in Enumerable.Range(generation * KeysPerGeneration, KeysPerGeneration))
        {
            // The silo that is measured is a caller too.
            var caller = key % 2 == 0 ? silo : cluster.Machines[0].Silo!;
            await caller.Process.CallAsync(() => ReplaceAsync(caller.Services, $"{key - KeysPerGeneration}", $"{key}"));
            await caller.Process.CallAsync(() => PublishAsync(caller, key));
        }

        await worker.StopAsync();
        worker.IsGone = true;
    }

    private static async Task ReplaceAsync(IServiceProvider services, string oldKey, string newKey)
    {
        var (old, next) = (GrainId.Create(Name, oldKey), GrainId.Create(Name, newKey));
        var (storage, state) = (
            services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage),
            new GrainState<Note>()
        );
        await storage.WriteStateAsync(Name, next, new GrainState<Note>(new() { Text = newKey }));
        await storage.ReadStateAsync(Name, old, state);
        await storage.ClearStateAsync(Name, old, state);

        var reminders = services.GetRequiredService<IReminderTable>();
        await reminders.UpsertRow(
            new()
            {
                GrainId = next,
                ReminderName = Name,
                Period = Seconds(60),
            }
        );
        if (await reminders.ReadRow(old, Name) is { } reminder)
        {
            await reminders.RemoveRow(old, Name, reminder.ETag!);
        }

        var journals = services.GetRequiredService<IJournalStorageProvider>();
        await journals.CreateStorage(new(newKey)).AppendAsync(new(new byte[8]), default);
        await journals.CreateStorage(new(oldKey)).DeleteAsync(default);
    }

    // A short-lived grain sends an event through its outbox, to a stream of its own.
    private static async Task PublishAsync(SimSilo silo, int key)
    {
        var account = new SimActivation(silo, GrainId.Create("account", $"{key}"), isReentrant: false);
        var stream = SimActivation.StreamOf<Payment>(StreamId.Create("payments", $"{key}"));
        await account.CallAsync(() =>
            account.Outbox.WriteAsync([RaftOutboxEvent.Create(stream, new Payment(key, $"{key}", [], 0, []))])
        );
        await account.CallAsync(() => account.Persistent.ClearStateAsync());
    }

    // As the queue's reader does after the retention.
    private static async Task ExpireEventsAsync(SimSilo silo)
    {
        var queues = await silo.Services.GetRequiredService<StreamQueues>().FindAsync(default);
        await queues[0]
            .ProposeAsync(QueueCommandKind.Expire, (ulong)DateTimeOffset.MaxValue.UtcTicks, default, default);
    }

    private static Dictionary<string, long> Measure(SimSilo silo)
    {
        var sizes = CollectionCensus.Take(silo);
        var tables =
            from replica in silo.Replicas
            from row in replica.Rows?.Scan(default, default) ?? []
            select $"table {row.Key[0]} of {replica.Group.Name}";
        foreach (var (table, rows) in tables.CountBy(static table => table))
        {
            sizes[table] = rows;
        }

        return sizes;
    }
}
