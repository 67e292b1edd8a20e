using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Journaling.Json;
using Orleans.Providers;
using Orleans.Providers.Streams.Common;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;
using Orleans.Runtime;
using Orleans.Serialization.TypeSystem;
using Orleans.Streams;
using Orleans.Streams.Core;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>The classes of events and of durable collections are recorded, and a later release is judged by them.</summary>
/// <remarks>One assembly can't have two classes of one name, so the tests change the recorded layouts instead.</remarks>
public sealed class StoredClassTests(StoredClassTests.Shared shared) : IClassFixture<StoredClassTests.Shared>
{
    private const string Provider = "Default";

    private IServiceProvider Services => shared.Silo.Services;

    private Release Release => Services.GetRequiredKeyedService<Release>(Provider);

    [Fact]
    public async Task The_class_of_a_published_event_must_keep_its_ids()
    {
        var streams = Services.GetRequiredKeyedService<IStreamProvider>("events");
        await streams.GetStream<Credit>("credits", "ann").OnNextAsync(new() { Cents = 500 });

        var refusal = await RefusalIfStoredAsAsync(typeof(Credit), key: "0:7");

        Assert.Contains($"{typeof(Credit)} (in events of streams):", refusal);
        Assert.Contains($"{typeof(Credit)}.Cents was stored as number 7", refusal);
    }

    [Fact]
    public async Task The_class_of_an_event_that_a_client_has_serialized_is_recorded_too()
    {
        var events = Services.GetRequiredService<Serialization.Serializer>().SerializeToArray<object[]>([new Debit()]);
        var gateway = Services.GetRequiredService<IGrainFactory>().GetGrain<IStreamGatewayGrain>("events");
        await gateway.PublishAsync(StreamId.Create("debits", "ann"), new EventPayload(1, default, events).Encode());

        Assert.Contains($"{typeof(Debit)}.Cents", await RefusalIfStoredAsAsync(typeof(Debit), key: "0:7"));
    }

    [Fact]
    public async Task The_class_of_an_event_that_0_7_0_has_left_in_a_queue_is_recorded_by_the_next_agent()
    {
        var events = Services.GetRequiredService<Serialization.Serializer>().SerializeToArray<object[]>([new Bonus()]);
        var payload = new EventPayload(1, default, events).Encode();
        var queues = Services.GetRequiredKeyedService<StreamQueues>("events");
        await queues.PublishAsync(StreamId.Create("bonuses", "ann"), payload, CancellationToken.None);

        var agents = (IControllable)Services.GetRequiredKeyedService<IStreamProvider>("events");
        await agents.ExecuteCommand((int)PersistentStreamProviderCommand.StopAgents, null);
        await agents.ExecuteCommand((int)PersistentStreamProviderCommand.StartAgents, null);

        Assert.Contains($"{typeof(Bonus)}.Cents", await RefusalIfStoredAsAsync(typeof(Bonus), key: "0:7"));
    }

    [Fact]
    public async Task The_class_of_an_event_in_an_outbox_is_recorded_too()
    {
        await Services.GetRequiredService<IGrainFactory>().GetGrain<IFeeGrain>("ann").ChargeAsync();

        Assert.Contains($"{typeof(Fee)}.Cents", await RefusalIfStoredAsAsync(typeof(Fee), key: "0:7"));
    }

    [Fact]
    public async Task The_class_of_a_dead_letter_must_keep_its_ids()
    {
        var streams = Services.GetRequiredKeyedService<IStreamProvider>("events");
        await streams.GetStream<Complaint>("complaints", "ann").OnNextAsync(new() { Cents = 500 });
        var management = Services.GetRequiredKeyedService<IRaftStreamManagement>("events");
        await Until.AsyncTrue(
            async () => await management.ListDeadLettersAsync().CountAsync(),
            static count => count == 1
        );

        Assert.Contains($"{typeof(Complaint)}.Cents", await RefusalIfStoredAsAsync(typeof(Complaint), key: "0:7"));
    }

    [Fact]
    public async Task A_silo_without_a_Raft_grain_storage_keeps_the_layouts_in_the_catalog_and_is_judged_by_them()
    {
        var silo = new JournalSilo
        {
            Groups = 1,
            More = static builder =>
                builder
                    .AddMemoryGrainStorage("PubSubStore")
                    .AddRaftStreams("events", static options => options.Groups = 1)
                    .UseJsonJournalFormat(new DefaultJsonTypeInfoResolver()),
        };
        await silo.InitializeAsync();
        try
        {
            var metadata = new KindMetadataStore(silo.Services.GetRequiredService<IFeatureHost>());
            var streams = silo.Services.GetRequiredKeyedService<IStreamProvider>("events");
            await streams.GetStream<Credit>("credits", "ann").OnNextAsync(new() { Cents = 500 });
            var recorded = await Until.AsyncTrue(
                async () => (await metadata.ReadAsync(default)).History,
                static history => history.Kinds.Any(static one => one.GrainType is UnlistedKinds.Events)
            );
            var restarted = ReleaseRegistration.CreateCatalogGuard(silo.Services);
            await restarted.CheckAtStartAsync(default);
            await restarted.PassAsync(default);

            var earlier = StoredAs(StoredAs(recorded, typeof(Credit), "0:7"), typeof(Saving), "amount");
            await metadata.ChangeAsync(now => now.With(earlier), default);

            var next = ReleaseRegistration.CreateCatalogGuard(silo.Services);
            var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() =>
                next.CheckAtStartAsync(default)
            );
            Assert.Contains($"{typeof(Credit)} (in events of streams):", refusal.Message);
            Assert.Contains($"{typeof(Saving)} (in durable collections):", refusal.Message);
            var held = await Assert.ThrowsAsync<RaftException>(async () => await next.PassAsync(default));
            Assert.Equal(refusal.Message, held.Message);
        }
        finally
        {
            await silo.DisposeAsync();
        }

        static ReleaseHistory StoredAs(ReleaseHistory history, Type type, string key)
        {
            var kind = history.Kinds.Single(one => one.StateName.Contains($"{type}"));
            return history.With(kind with { Layouts = [WithKey(Assert.Single(kind.AllLayouts), type, key)] });
        }
    }

    [Fact]
    public async Task A_member_of_the_type_object_brings_only_the_classes_that_it_has_held()
    {
        var streams = Services.GetRequiredKeyedService<IStreamProvider>("events");
        await streams.GetStream<Notice>("notices", "ann").OnNextAsync(new(new Refund()));

        Assert.Contains($"{typeof(Refund)}.Cents", await RefusalIfStoredAsAsync(typeof(Refund), key: "0:7"));
        var notice = Release.Unlisted.OfEvent(Services.GetRequiredService<TypeConverter>().Format(typeof(Notice)))!;
        Assert.Equal(
            [$"{typeof(Notice)}", "System.Object"],
            Release.LayoutOf(notice, notice.Serializer!.Id)!.Types.Keys
        );
    }

    [Fact]
    public async Task The_class_in_a_durable_collection_must_keep_its_names()
    {
        var refusal = await RefusalIfStoredAsAsync(typeof(Saving), key: "amount");

        Assert.Contains($"{typeof(Saving)} (in durable collections):", refusal);
        Assert.Contains("[JsonPropertyName(\"amount\")]", refusal);
    }

    [Fact]
    public async Task A_durable_collection_is_compared_with_the_class_that_it_had_under_another_name()
    {
        var kind = Release.Unlisted.Shown.Single(static one => one.StateName is "*savings/savings/1");
        var former = Release.LayoutOf(kind with { Stored = typeof(Deposit) }, kind.Serializer!.Id)!;
        var history = ReleaseHistory.Empty.With(ReleaseHistory.Empty.Of(kind.Name) with { Layouts = [former] });

        var check = await Release.CheckAsync(history, Release.Serializers.LikelyWriter, StateSearch.Blind);

        Assert.Contains($"{typeof(Deposit)}.Amount is gone, and Cents is new", check.Refusal);
    }

    [Fact]
    public void A_member_of_the_type_object_in_a_binary_journal_brings_every_class()
    {
        var ofEvent = Release.Unlisted.OfEvent(Services.GetRequiredService<TypeConverter>().Format(typeof(Notice)))!;
        var binary = ofEvent.Serializer!;
        var kind = new DeclaredKind(GrainType.Create(UnlistedKinds.Journals), "*notices", typeof(Notice))
        {
            Serializer = binary,
        };

        Assert.Contains($"{typeof(Refund)}", Release.LayoutOf(kind, binary.Id)!.Types.Keys);
        Assert.DoesNotContain($"{typeof(Refund)}", Release.LayoutOf(ofEvent, binary.Id)!.Types.Keys);
    }

    private static StateLayout WithKey(StateLayout layout, Type type, string key)
    {
        var own = layout.Types[$"{type}"];
        layout.Types[$"{type}"] = own with { Members = [Assert.Single(own.AllMembers) with { Key = key }] };
        return layout.Tagged();
    }

    private async Task<string?> RefusalIfStoredAsAsync(Type type, string key)
    {
        var store = new HistoryStore(Services.GetRequiredKeyedService<GroupRouter>(Provider));
        var (history, _) = await Until.AsyncTrue(
            () => store.ReadAsync(RaftReadOptions.Linearizable, default),
            found => found.History.Kinds.Any(IsOwn)
        );
        var writer = Release.Serializers.LikelyWriter;
        Assert.Null((await Release.CheckAsync(history, writer, StateSearch.Blind)).Refusal);

        var kind = history.Kinds.Single(one => IsOwn(one) && one.StateName.Contains(type.Name));
        var layout = Assert.Single(kind.AllLayouts);
        var other = WithKey(layout, type, key);

        // A rollback may have the id of the running release.
        var later = history.With(kind with { Layouts = [layout, other with { Parent = layout.Tag }] });
        Assert.NotNull((await Release.CheckAsync(later, writer, StateSearch.Blind, isRunning: true)).Refusal);
        var earlier = history.With(kind with { Layouts = [other] });
        return (await Release.CheckAsync(earlier, writer, StateSearch.Blind)).Refusal;

        bool IsOwn(KindHistory one) => one.AllLayouts.Any(recorded => recorded.Class == $"{type}");
    }

    public sealed class Shared : IAsyncLifetime
    {
        public JournalSilo Silo { get; } =
            new()
            {
                Groups = 1,
                More = static silo =>
                    silo.AddRaftGrainStorage(Provider, static options => options.Groups = 1)
                        .AddRaftGrainStorage("PubSubStore", static options => options.Groups = 1)
                        .AddRaftGrainStorage("fees", static options => options.Groups = 1)
                        .AddRaftStreams("events", static options =>
                            (options.Groups, options.DeadLetterAfterRejections) = (1, 1)
                        )
                        .UseJsonJournalFormat(new DefaultJsonTypeInfoResolver()),
            };

        public Task InitializeAsync() => Silo.InitializeAsync();

        public Task DisposeAsync() => Silo.DisposeAsync();
    }
}

[GenerateSerializer]
public sealed class Credit
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed class Debit
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed class Bonus
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed class Refund
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed class Fee
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed class Complaint
{
    [Id(0)]
    public int Cents { get; set; }
}

[ImplicitStreamSubscription("complaints")]
public sealed class ComplaintGrain : Grain, IGrainWithStringKey, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<Complaint>().ResumeAsync(static (_, _) => throw new InvalidOperationException("No."));
}

public interface IFeeGrain : IGrainWithStringKey
{
    Task ChargeAsync();
}

public sealed class FeeGrain(
    [PersistentState("fees", "fees")] IPersistentState<List<int>> fees,
    [RaftOutbox("fees", "fees")] IRaftOutbox outbox
) : Grain, IFeeGrain
{
    public async Task ChargeAsync()
    {
        fees.State.Add(500);
        await outbox.WriteAsync(
            this.GetStreamProvider("events").GetStream<Fee>("fees", "ann"),
            new Fee { Cents = 500 }
        );
    }
}

[GenerateSerializer]
public sealed record Notice(object Content);

public sealed class Saving
{
    public int Cents { get; set; }
}

public sealed class Deposit
{
    public int Amount { get; set; }
}

public interface ISavingsGrain : IGrainWithStringKey
{
    Task<int> SumAsync();
}

public sealed class SavingsGrain([FromKeyedServices("savings")] IDurableDictionary<string, Saving> savings)
    : DurableGrain,
        ISavingsGrain
{
    public Task<int> SumAsync() => Task.FromResult(savings.Values.Sum(static one => one.Cents));
}
