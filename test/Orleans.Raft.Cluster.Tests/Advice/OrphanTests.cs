using System.Collections.Immutable;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Streams;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Streams;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>An operator who cleans up after a release has removed grain classes and renamed a state.</summary>
[Trait("Pace", "Light")]
public sealed class OrphanTests
{
    private static readonly GrainType Till = GrainType.Create("till");
    private static readonly TimeSpan Grace = TimeSpan.FromMinutes(10);

    [Fact]
    [Trait("Remedy", "reminders-orphaned: reminder drop")]
    [Trait("Remedy", "subscriptions-orphaned: stream drop-subscriptions")]
    public async Task What_a_class_has_left_is_reported_and_deleted_only_when_its_worker_stays_away()
    {
        await using var scene = new AdminScene(silos: 2, founders: 1, groups: 2, Configure);
        var person = new Operator(scene.Url(0));
        await scene.StartAsync(0, 1);
        await StoreAsync(scene);
        var classes = scene.Silos[0].GetRequiredService<GrainClasses>();
        await Until.TrueAsync(
            () => classes.Look().Silos.Any(static silo => silo.Has(Till)),
            "s1 knows the worker's classes"
        );

        await person.ExpectAsync("orphans", 0, "Nothing is orphaned. Searched: states, ");
        await person.ExpectAsync("reminder drop till", 1, "has a class on s2");
        await person.ExpectAsync("reminder drop pallet`1", 1, "has a class on s2");
        await person.ExpectAsync("state drop basket", 1, "has a class on");
        await person.ExpectAsync("state drop basket --name contents", 1, "declares the state 'contents'");
        await person.ExpectAsync("state rewrite basket", 1, "several kinds of states");
        await person.ExpectAsync("state rewrite basket --name other", 1, "has such a state");
        await person.ExpectAsync("state rewrite basket --name contents", 0, "had the present form already");
        await person.ExpectAsync("state accept-loss Shop.Line.Note@91c2d7 --yes", 1, "No release has stored");
        await ExpectUsageAsync(person, "basket contents", "basket former", "till state");
        await person.ExpectAsync("state drop basket --name former", 1, "add --give-up basket/former");
        await person.ExpectAsync("state drop basket --name former --give-up basket", 1, "their class still runs");
        await person.ExpectAsync(
            "state drop basket --name former --give-up basket/former",
            0,
            "Deleted 1 state named 'former'"
        );
        await scene
            .Silos[0]
            .GetRequiredKeyedService<IGrainStorage>("shop")
            .WriteStateAsync("count", GrainId.Create("visits", "all"), new GrainState<int>(1));
        await person.ExpectAsync("state drop visits", 1, "no release is known to have had such a class");
        await person.ExpectAsync("state drop visits --give-up visits", 0, "Deleted 1 state of");

        await scene.Silos.StopAsync(1);
        await Until.TrueAsync(
            () => classes.Look().Silos.Any(static silo => silo.LeftAt is not null),
            "the worker has left"
        );
        await person.ExpectAsync("state drop till", 1, "s2 left the cluster recently");
        await ExpectUsageAsync(person, "basket contents", "till state");
        Assert.Matches("reminders +till +- +300 +not known. s2 left", (await person.RunAsync("orphans")).Output);
        Assert.DoesNotContain("yes", (await person.RunAsync("reminder list till")).Output, StringComparison.Ordinal);
        await person.BecomeHealthyAsync();

        classes.Grace = TimeSpan.FromTicks(1);
        var reminders = await person.FindAsync("reminders-orphaned", "till, which still has 300 reminders");
        var generic = await person.FindAsync("reminders-orphaned", "pallet`1, which still has 2 reminders");
        var subscriptions = await person.FindAsync(
            "subscriptions-orphaned",
            "till, which still has 1 stream subscription"
        );
        await ExpectUsageAsync(person, "basket contents", "till state orphaned");
        Assert.Matches("(?s)states +till +shop +1 +yes.*till +- +300 +yes", (await person.RunAsync("orphans")).Output);
        await person.ExpectAsync("reminder list till", 0, "yes");
        var asked = await person.RunAsync(Operator.CommandIn(reminders, "reminder drop"), input: "no\n");
        Assert.Matches("(?s)deletes 300 reminders.*when they left: s2.*Not confirmed", asked.Errors);

        Assert.Contains(
            "Deleted 300 reminders",
            await person.FollowAsync(reminders, "reminder drop"),
            StringComparison.Ordinal
        );
        await person.FollowAsync(generic, "reminder drop", ("\\`", "`"));
        await person.FollowAsync(subscriptions, "stream drop-subscriptions");
        await person.BecomeHealthyAsync();
        await person.ExpectAsync("reminder drop till", 0, "There are no reminders");
        await person.ExpectAsync("state drop till", 0, "Deleted 1 state of");
        await ExpectUsageAsync(person, "basket contents");
        await person.ExpectAsync("orphans", 0, "Nothing is orphaned");
        var left = await scene.Silos[0].GetRequiredService<IReminderTable>().ReadRows(0, 0);
        Assert.Equal("basket/a", $"{Assert.Single(left.Reminders).GrainId}");
        var streams = scene.Silos[0].GetRequiredKeyedService<IRaftStreamManagement>("events");
        Assert.Equal(
            "basket/a",
            $"{Assert.Single(await streams.ListSubscriptionsAsync(StreamId.Create("n", "k"))).GrainId}"
        );
    }

    [Fact]
    public async Task A_rolling_deployment_that_removes_a_class_orphans_its_states_only_with_its_last_silo()
    {
        var isNext = new bool[3];
        await using var scene = new AdminScene(silos: 3, founders: 3, groups: 1, (orleans, silo) =>
        {
            // The first silo has the membership table, and so can't restart beside the others.
            Type[] removed = silo == 0 || isNext[silo] ? [typeof(TillGrain)] : [];
            orleans.Services.PostConfigure<GrainTypeOptions>(types => types.Classes.ExceptWith(removed));
        });
        var person = new Operator(scene.Url(0));
        await scene.StartAsync(0, 1, 2);
        await scene.Silos[1].GetRequiredService<IGrainFactory>().GetGrain<ITillGrain>(1).SetAsync(5);
        var classes = scene.Silos[0].GetRequiredService<GrainClasses>();
        await Until.TrueAsync(
            () => classes.Look().Silos.Count(static silo => silo.Has(Till)) == 2,
            "s1 knows the classes"
        );

        await scene.Silos.StopAsync(1);
        await person.ExpectAsync("orphans", 0, "Nothing is orphaned");
        isNext[1] = true;
        await scene.StartAsync(1);
        await person.ExpectAsync("orphans", 0, "Nothing is orphaned");
        await person.ExpectAsync("state drop till", 1, "has a class on s3");

        await scene.Silos.StopAsync(2);
        await ExpectUsageAsync(person, "till state");
        await person.ExpectAsync("state drop till", 1, "s3");
        isNext[2] = true;
        await scene.StartAsync(2);
        classes.Grace = TimeSpan.FromTicks(1);
        await ExpectUsageAsync(person, "till state orphaned");
        await person.ExpectAsync("state drop till", 0, "Deleted 1 state of");
    }

    [Fact]
    public void Every_doubt_about_a_silo_counts_for_the_class()
    {
        var without = new GrainClasses.Silo("s1", ManifestOf(null), null);
        var ofOlderRelease = new GrainClasses.Silo("s2", ManifestOf([]), null);
        var renamed = ofOlderRelease with
        {
            Manifest = ManifestOf(new() { [GrainClasses.StatesProperty] = "[\"new\"]" }),
        };
        Assert.NotNull(At(60, without, ofOlderRelease).WhyNeeded(Till, "old"));
        Assert.Null(At(60, without, renamed).WhyNeeded(Till, "old"));
        Assert.Contains("at run time", At(60, without, renamed).DescribeDoubts(Till, "old"), StringComparison.Ordinal);
        Assert.NotNull(At(60, without, renamed with { Manifest = null }).WhyNeeded(Till));
        Assert.NotNull(At(60, without).WhyNeeded(GrainType.Create("sys.client")));
        Assert.False(At(9, without).IsRemoved(Till));

        var left = renamed with { LeftAt = TimeSpan.FromMinutes(55) };
        Assert.False(At(64, without, left).IsRemoved(Till));
        Assert.False(At(64, without, left).HasRemovalSince(Grace));
        Assert.True(At(65, without, left).HasRemovalSince(Grace));
        Assert.False(At(70, without, left).HasRemovalSince(TimeSpan.FromMinutes(65)));
        Assert.NotNull(At(64, without, left with { Manifest = null }).WhyNeeded(Till));
        Assert.Contains(
            "s2",
            At(65, without, left with { Manifest = null }).DescribeDoubts(Till, null),
            StringComparison.Ordinal
        );
        Assert.Null(At(56, left, without with { Name = "s2" }).WhyNeeded(Till));

        static GrainClasses.View At(int minutes, params GrainClasses.Silo[] silos) =>
            new(silos, TimeSpan.FromMinutes(minutes), Grace);

        static GrainManifest ManifestOf(Dictionary<string, string>? till) =>
            new(
                (till is null ? [] : new[] { till }).ToImmutableDictionary(
                    static _ => Till,
                    static one => new GrainProperties(one.ToImmutableDictionary(StringComparer.Ordinal))
                ),
                ImmutableDictionary<GrainInterfaceType, GrainInterfaceProperties>.Empty
            );
    }

    private static void Configure(ISiloBuilder orleans, int silo)
    {
        orleans
            .AddRaftStreams("events", static streams =>
            {
                streams.Groups = 1;
                streams.ReplicationFactor = 1;
            })
            .AddRaftGrainStorage("PubSubStore", static (RaftGrainStorageOptions storage) =>
            {
                storage.Groups = 1;
                storage.ReplicationFactor = 1;
            });
        orleans.Services.PostConfigure<RaftOptions>(raft => raft.HoldsReplicas = silo == 0);
        if (silo == 0)
        {
            orleans.Services.PostConfigure<GrainTypeOptions>(static types =>
                types.Classes.ExceptWith([typeof(TillGrain), typeof(PalletGrain<>)])
            );
        }
    }

    private static async Task StoreAsync(AdminScene scene)
    {
        var worker = scene.Silos[1];
        var grains = worker.GetRequiredService<IGrainFactory>();
        var basket = grains.GetGrain<IBasketGrain>("a").GetGrainId();
        var till = grains.GetGrain<ITillGrain>(1).GetGrainId();
        await grains.GetGrain<ITillGrain>(1).SetAsync(5);
        await grains.GetGrain<IBasketGrain>("a").AddAsync("tea");
        await worker
            .GetRequiredKeyedService<IGrainStorage>("shop")
            .WriteStateAsync("former", basket, new GrainState<int>(1));
        GrainId[] reminded =
        [
            basket,
            grains.GetGrain<IPalletGrain<int>>("a").GetGrainId(),
            grains.GetGrain<IPalletGrain<string>>("a").GetGrainId(),
            .. Enumerable.Range(0, 300).Select(key => grains.GetGrain<ITillGrain>(key).GetGrainId()),
        ];
        var due = TimeProvider.System.GetUtcNow().UtcDateTime.AddDays(1);
        await Task.WhenAll(
            reminded.Select(grain =>
                worker
                    .GetRequiredService<IReminderTable>()
                    .UpsertRow(
                        new()
                        {
                            GrainId = grain,
                            ReminderName = "r",
                            StartAt = due,
                            Period = Grace,
                        }
                    )
            )
        );
        foreach (var grain in (GrainId[])[basket, till])
        {
            var stream = new QualifiedStreamId("events", StreamId.Create("n", "k"));
            var pubSub = OrleansStreaming.PubSubOf(worker, "events");
            await pubSub.RegisterConsumer(pubSub.CreateSubscriptionId(stream, grain), stream, grain, null, default);
        }
    }

    private static Task ExpectUsageAsync(Operator person, params string[] expected) =>
        Until.AsyncTrue(
            () => person.RunAsync("usage --json"),
            run =>
                run.Json.Items("types")
                    .Where(static row => row.Text("provider") == "shop")
                    .Select(static row => $"{row["type"]} {row["name"]}{(row.Is("isOrphaned") ? " orphaned" : "")}")
                    .Order(StringComparer.Ordinal)
                    .SequenceEqual(expected)
        );
}

public interface IPalletGrain<T> : IGrainWithStringKey;

[GrainType("pallet`1")]
public sealed class PalletGrain<T> : Grain, IPalletGrain<T>;
