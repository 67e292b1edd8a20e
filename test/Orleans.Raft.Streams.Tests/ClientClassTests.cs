using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;
using Orleans.Streams;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>An external client has other classes than the silo, under the same names.</summary>
public sealed class ClientClassTests(ClientClassTests.Scene scene) : IClassFixture<ClientClassTests.Scene>
{
    private const string Tills = "tills";

    private static readonly GrainType TillType = GrainType.Create("till");

    private IClusterClient Client => scene.Client.Services.GetRequiredService<IClusterClient>();

    private IClusterClient InSilo => scene.Silo.Services.GetRequiredService<IClusterClient>();

    [Fact]
    public async Task An_event_that_the_client_would_misread_is_a_failing_delivery()
    {
        var received = await SubscribeAsync<PaidRecord>(Client, StreamId.Create("to-client", "ann"));

        await StreamOf<Paid>(InSilo, "to-client").OnNextAsync(new() { Cents = 500 });

        Assert.Contains($"{typeof(PaidRecord)}.Cents would get another value", await ErrorOfAsync("to-client"));
        Assert.False(received.TryRead(out _));
    }

    [Fact]
    public async Task An_event_of_the_client_that_the_silo_would_misread_is_a_failing_delivery()
    {
        var received = await SubscribeAsync<Repaid>(InSilo, StreamId.Create("from-client", "ann"));
        var ofSameClass = await SubscribeAsync<RepaidOtherId>(Client, StreamId.Create("from-client", "ann"));

        await StreamOf<RepaidOtherId>(Client, "from-client").OnNextAsync(new() { Cents = 500 });

        Assert.Contains($"{typeof(Repaid)}.Cents would get another value", await ErrorOfAsync("from-client"));
        Assert.False(received.TryRead(out _));
        Assert.Equal(500, (await NextAsync(ofSameClass)).Cents);
    }

    [Fact]
    public async Task Members_that_were_added_removed_renamed_or_widened_pass_in_both_directions()
    {
        var inClient = await SubscribeAsync<SentLater>(Client, StreamId.Create("both", "ann"));
        var inSilo = await SubscribeAsync<Sent>(InSilo, StreamId.Create("both", "ann"));

        await StreamOf<Sent>(InSilo, "both")
            .OnNextAsync(
                new()
                {
                    Grams = 500,
                    Town = "Oslo",
                    Note = "fragile",
                }
            );
        await StreamOf<SentLater>(Client, "both").OnNextAsync(new() { Grams = 7, City = "Rome" });

        Assert.Equal("Oslo", (await NextAsync(inClient)).City);
        Assert.Equal(7, (await NextAsync(inClient)).Grams);
        Assert.Equal(500, (await NextAsync(inSilo)).Grams);
        Assert.Equal("Rome", (await NextAsync(inSilo)).Town);
    }

    [Fact]
    public async Task A_state_that_the_client_would_misread_fails_its_query_and_both_feeds()
    {
        var changes = await SubscribeAsync<RaftStateChange>(Client, RaftStateChange.StreamOf(TillType));
        await scene.Silo.Grains.GetGrain<ITillGrain>("ann").PayAsync(500);
        var states = Client.GetRaftStateReader(Tills);
        var changed = RaftIndex.For<TakingsRecord>(TillType, "takings");
        var ofSameClass = states.Query(Scene.ByCents);
        await Until.TrueAsync(
            async () => await Record.ExceptionAsync(() => ofSameClass.CountAsync()) is not RaftIndexNotReadyException,
            () => "The index is not built."
        );

        var ofQuery = await Assert.ThrowsAsync<RaftException>(() =>
            states.Query(changed.On("by-cents", one => one.Cents)).ToPageAsync(1)
        );
        var ofFeed = await Assert.ThrowsAsync<RaftException>(async () =>
            await states.FollowAsync(changed, cursor: null).FirstAsync(static page => page.Changes.Count > 0)
        );
        var change = await NextAsync(changes);
        var ofChange = Assert.Throws<InvalidDataException>(() => change.GetState<TakingsRecord>());

        Assert.All<Exception>([ofQuery, ofFeed, ofChange], static error =>
            Assert.Contains($"{typeof(TakingsRecord)}.Cents would get another value", error.Message)
        );
        Assert.Equal(500, (await ofSameClass.FirstOrDefaultAsync())?.State.Cents);
        Assert.Equal(500, change.GetState<Takings>()!.Cents);
    }

    [Fact]
    public void A_reader_that_knows_no_digests_reads_the_events_before_them()
    {
        var serializer = scene.Silo.Services.GetRequiredService<Serializer>();
        var plain = serializer.SerializeToArray<object[]>([new Paid { Cents = 500 }]);

        var whole = EventReader.WithDigests(serializer, plain);

        Assert.True(whole.Length > plain.Length);
        Assert.Equal(500, Assert.IsType<Paid>(Assert.Single(serializer.Deserialize<object[]>(whole.Span)!)).Cents);
    }

    private static IAsyncStream<T> StreamOf<T>(IClusterClient client, string name) =>
        client.GetStreamProvider(Events).GetStream<T>(name, "ann");

    private static async Task<ChannelReader<T>> SubscribeAsync<T>(IClusterClient client, StreamId id)
    {
        var received = Channel.CreateUnbounded<T>();
        var stream = client.GetStreamProvider(Events).GetStream<T>(id);
        await stream.SubscribeAsync((one, _) => received.Writer.WriteAsync(one).AsTask());
        return received.Reader;
    }

    private static async Task<T> NextAsync<T>(ChannelReader<T> received)
    {
        await Until.TrueAsync(() => received.Count > 0, () => "Nothing is delivered.");
        return await received.ReadAsync();
    }

    private async Task<string> ErrorOfAsync(string name)
    {
        var management = scene.Silo.Services.GetRequiredKeyedService<IRaftStreamManagement>(Events);
        var failing = await Until.AsyncTrue(
            async () => (await management.ListFailingAsync()).Where(one => one.Stream.GetNamespace() == name).ToList(),
            static found => found.Count > 0
        );
        return Assert.Single(failing).Error;
    }

    public sealed class Scene : IAsyncLifetime
    {
        private static readonly RaftIndexBuilder<Takings> All = RaftIndex.For<Takings>(TillType, "takings");

        public static RaftIndex<Takings> ByCents { get; } = All.On("by-cents", one => one.Cents);

        public StreamSilo Silo { get; } = new() { Providers = Add };

        public IHost Client { get; private set; } = null!;

        public async Task InitializeAsync()
        {
            await Silo.InitializeAsync();
            Client = await Silo.ConnectAsync(static client =>
                client
                    .AddRaftStreams(Events)
                    .Services.PostConfigure<TypeManifestOptions>(static types =>
                    {
                        types.WellKnownTypeAliases["paid"] = typeof(PaidRecord);
                        types.WellKnownTypeAliases["repaid"] = typeof(RepaidOtherId);
                        types.WellKnownTypeAliases["sent"] = typeof(SentLater);
                    })
            );
        }

        public async Task DisposeAsync()
        {
            await Client.StopAsync();
            Client.Dispose();
            await Silo.DisposeAsync();
        }

        private static void Add(ISiloBuilder silo) =>
            silo.AddRaftGrainStorage("PubSubStore", static options => options.Groups = 1)
                .AddRaftGrainStorage(Tills, static options =>
                {
                    options.Groups = 1;
                    options.ChangeFeedProvider = Events;
                    options.Indexes.Add(ByCents);
                    options.OpenToClients(ByCents);
                    options.OpenFeedToClients(All);
                })
                .AddRaftStreams(Events, static options =>
                {
                    options.Groups = 1;
                    options.StuckAfter = TimeSpan.FromSeconds(1);
                });
    }
}

[GenerateSerializer, Alias("paid")]
public sealed class Paid
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed record PaidRecord
{
    [Id(0)]
    public int Cents { get; init; }
}

[GenerateSerializer, Alias("repaid")]
public sealed class Repaid
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed class RepaidOtherId
{
    [Id(1)]
    public int Cents { get; set; }
}

[GenerateSerializer, Alias("sent")]
public sealed class Sent
{
    [Id(0)]
    public int Grams { get; set; }

    [Id(1)]
    public string? Town { get; set; }

    [Id(2)]
    public string? Note { get; set; }
}

[GenerateSerializer]
public sealed class SentLater
{
    [Id(0)]
    public long Grams { get; set; }

    [Id(1)]
    public string? City { get; set; }

    [Id(3)]
    public Guid Parcel { get; set; } = Guid.NewGuid();
}

[GenerateSerializer]
public sealed class Takings
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer, Alias("Orleans.Raft.Streams.Tests.Takings")]
public sealed record TakingsRecord
{
    [Id(0)]
    public int Cents { get; init; }
}

public interface ITillGrain : IGrainWithStringKey
{
    Task PayAsync(int cents);
}

public sealed class TillGrain([PersistentState("takings", "tills")] IPersistentState<Takings> takings)
    : Grain,
        ITillGrain
{
    public Task PayAsync(int cents)
    {
        takings.State.Cents += cents;
        return takings.WriteStateAsync();
    }
}
