using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Journaling.Json;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Orleans.Serialization.TypeSystem;
using Orleans.Streams;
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
    public async Task The_class_of_an_event_in_an_outbox_is_recorded_too()
    {
        await Services.GetRequiredService<IGrainFactory>().GetGrain<IFeeGrain>("ann").ChargeAsync();

        Assert.Contains($"{typeof(Fee)}.Cents", await RefusalIfStoredAsAsync(typeof(Fee), key: "0:7"));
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
        var own = layout.Types[$"{type}"];
        layout.Types[$"{type}"] = own with { Members = [Assert.Single(own.AllMembers) with { Key = key }] };
        var other = layout.Tagged();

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
                        .AddRaftStreams("events", static options => options.Groups = 1)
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
