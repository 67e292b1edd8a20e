using System.Collections.Concurrent;
using System.Text.Json.Serialization.Metadata;
using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.EventSourcing.LogStorage;
using Orleans.EventSourcing.StateStorage;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Journaling.Json;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Transactions;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>
/// Every kind of state with every feature: the table in docs/orleans-features.md. Only this project has the packages of
/// all kinds.
/// </summary>
[Trait("Verdict", "Safety")]
public sealed partial class StateKindTests(StateKindTests.Shared shared)
    : IClassFixture<StateKindTests.Shared>,
        IAsyncLifetime
{
    private const string Provider = "Default";
    private const int Overdue = 99;
    private const int Undated = 98;
    private const int Unindexable = 7;

    private static readonly CancellationToken None = CancellationToken.None;
    private static readonly string[] Plain = ["persistent", "own", "made"];
    private static readonly string[] Wrapped = ["transactional", "view", "log"];
    private static readonly string[] All = [.. Plain, .. Wrapped, "durable"];

    public static TheoryData<string> PlainKinds => new(Plain);

    public static TheoryData<string> WrappedKinds => new(Wrapped);

    private RaftTestCluster Test => shared.Test;

    private ConcurrentQueue<object> Heard => Test.Services.GetRequiredService<ConcurrentQueue<object>>();

    private IRaftStorageCatalog Catalog => Test.Services.GetRequiredKeyedService<IRaftStorageCatalog>(Provider);

    public async Task InitializeAsync()
    {
        await Test.ResetAsync();
        Heard.Clear();
    }

    public Task DisposeAsync() => Task.CompletedTask;

    [Theory]
    [MemberData(nameof(PlainKinds))]
    [InlineData("beside-durable")]
    [InlineData("beside-transactional")]
    [InlineData("transactional")]
    [InlineData("view")]
    public async Task A_state_is_seeded_read_indexed_published_and_expires(string kind)
    {
        var grain = GrainOf(Test, kind);
        await Test.SeedStateAsync(grain, new Tally { Numbers = [1] }, NameOf(kind), Provider);
        await grain.AddAsync(2);
        Assert.Equal([1, 2], (await Test.ReadStateAsync<Tally>(grain, NameOf(kind), Provider))!.Numbers);
        Assert.Equal([1, 2], (await Catalog.Query(IndexOf(kind)).FirstOrDefaultAsync())!.State.Numbers);
        Assert.Equal(1, await Catalog.Query(IndexOf(kind)).Equal(2).CountAsync());
        await Test.DrainAsync();
        Assert.Equal([1, 2], Announced(grain));

        await grain.AddAsync(Overdue);
        Assert.Contains(Overdue, await grain.ListAsync());
        await Test.DeactivateAsync(grain);
        Assert.Empty(await grain.ListAsync());
    }

    [Theory]
    [InlineData("beside-view")]
    [InlineData("beside-durable")]
    [InlineData("beside-transactional")]
    public async Task An_undeclared_persistent_state_beside_another_kind_is_seeded_and_has_an_outbox(string type)
    {
        var grain = GrainOf(Test, type);
        await Test.SeedStateAsync(grain, new Tally { Numbers = [1] }, "state", Provider);
        await grain.AddAsync(2);
        await Test.DrainAsync();
        Assert.Equal([1, 2], Announced(grain));
        Assert.Equal([2], Heard.OfType<int>());
    }

    [Theory]
    [InlineData("custom-outbox", Provider)]
    [InlineData("transactional", "PubSubStore")]
    public async Task A_custom_view_and_a_namesake_in_another_provider_are_not_wrapped(string type, string provider)
    {
        var grain = GrainOf(Test, type);
        await Test.SeedStateAsync(grain, new Tally { Numbers = [1] }, NameOf(type), provider);
        var catalog = Test.Services.GetRequiredKeyedService<IRaftStorageCatalog>(provider);
        var record = await catalog.ReadAsync(grain.GetGrainId(), NameOf(type), RaftReadOptions.Linearizable, None);
        Assert.Equal([1], record!.GetState<Tally>()!.Numbers);
    }

    [Fact]
    public async Task The_change_that_clears_a_wrapped_state_has_the_default_value()
    {
        var storage = Test.Services.GetRequiredKeyedService<IGrainStorage>(Provider);
        var state = new GrainState<GrainStateWithMetaData<Tally>>(new GrainStateWithMetaData<Tally>());
        await storage.WriteStateAsync(NameOf("view"), GrainId.Create("view", "a"), state);
        await storage.ClearStateAsync(NameOf("view"), GrainId.Create("view", "a"), state);
        await Test.DrainAsync();
        var serializer = new OrleansGrainStorageSerializer(Test.Services.GetRequiredService<Serializer>());
        Assert.Null(Heard.OfType<RaftStateChange>().Last().GetState<Tally>(serializer));
    }

    [Fact]
    public async Task An_index_is_refused_where_no_state_is_stored_or_its_class_is_not_named()
    {
        await RefuseClassAsync<LogTally>("state", "is event-sourced, so its state is named");
        await RefuseClassAsync<DurableTally>("state", "is in a journal");
        var untyped = RaftIndex.For<Tally>(GrainType.Create("view"), NameOf("view")).On("view", static _ => 1);
        await RefuseAsync("RaftIndex.For<ViewTally, Tally>", () => StartAsync(options => options.Indexes.Add(untyped)));
        await RefuseAsync("only the events are stored", () =>
            StartAsync(static options => options.Indexes.Add(ExpiryOf("log")))
        );

        Task RefuseClassAsync<TGrain>(string state, string words)
            where TGrain : IAddressable =>
            RefuseAsync(words, () =>
                Test
                    .Services.GetRequiredKeyedService<IRaftIndexManagement>(Provider)
                    .PreviewAsync(RaftIndex.For<TGrain, Tally>(state).On("any", static _ => 1))
            );
    }

    [Theory]
    [MemberData(nameof(PlainKinds))]
    [MemberData(nameof(WrappedKinds))]
    [InlineData("mixed")]
    public async Task An_outbox_is_atomic_under_each_fault(string kind)
    {
        var grain = GrainOf(Test, $"{kind}-outbox");
        await UnderEachFaultAsync(grain, async () => Assert.Equal(await grain.ListAsync(), Heard.OfType<int>()));
    }

    [Theory]
    [InlineData("hidden-outbox", "is transactional.*parameter")]
    [InlineData("custom-outbox", "is event-sourced.*StateStorage")]
    [InlineData("misnamed-outbox", "has not loaded a state 'state'")]
    [InlineData("durable-outbox", "is in a journal.*PersistentState")]
    [InlineData("made-commit", "can't write the state.*PersistentState")]
    public async Task Any_other_outbox_is_refused_before_anything_is_written(string type, string pattern)
    {
        await RefuseAsync(pattern, () => GrainOf(Test, type).AddAsync(1));
        await Test.DrainAsync();
        Assert.Empty(Heard);
        Assert.Empty(await Catalog.ExportAsync().ToListAsync());
        Assert.Empty(await Test.Services.GetRequiredService<IJournalStorageCatalog>().ListAsync().ToListAsync());
    }

    [Theory]
    [MemberData(nameof(WrappedKinds))]
    public async Task The_change_feed_has_exactly_the_committed_events_under_each_fault(string kind)
    {
        var grain = GrainOf(Test, kind);
        await UnderEachFaultAsync(grain, async () => Assert.Equal(await grain.ListAsync(), Announced(grain)));
    }

    [Fact]
    public async Task An_aborted_transaction_adds_no_event_to_the_change_feed()
    {
        var first = GrainOf(Test, "transactional").AsReference<IJointTallyGrain>();
        var second = Test.Client.GetGrain<IJointTallyGrain>(GrainId.Create("transactional", "b"));
        await Test.ReplayAsync(
            "transactional/a write 1: Unavailable",
            async () =>
            {
                await Assert.ThrowsAnyAsync<OrleansTransactionException>(() => first.AddJointlyAsync(-1, second));
                await Assert.ThrowsAnyAsync<OrleansTransactionException>(() => first.AddJointlyAsync(1, second));
                await RaftTestCluster.RetryAsync(() => first.AddJointlyAsync(2, second));
                await Until.TrueAsync(() => Announced(second).Contains(2));
            },
            () => Task.Run(() => Assert.Equal([2, 2], Announced(first).Concat(Announced(second))))
        );
    }

    [Theory]
    [MemberData(nameof(WrappedKinds))]
    public async Task A_wrapped_state_is_read_as_the_class_inside_it_and_as_its_stored_class(string kind)
    {
        await GrainOf(Test, kind).AddAsync(1);
        await Test.DrainAsync();
        var (record, change) = (await RecordAsync(kind), Heard.OfType<RaftStateChange>().First());
        if (kind is "log")
        {
            Assert.Equal([new(1)], record.GetState<List<Counted>>());
            Assert.Equal([new(1)], change.GetState<List<Counted>>());
            await RefuseAsync("List<Counted>", () => Task.FromResult(record.GetState<Tally>()));
            await RefuseAsync("List<Counted>", () => Task.FromResult(change.GetState<Tally>()));
        }
        else
        {
            Assert.Equal([1], record.GetState<Tally>()!.Numbers);
            Assert.Equal([1], change.GetState<Tally>()!.Numbers);
        }

        var number = kind switch
        {
            "transactional" => record.GetState<TransactionalStateRecord<Tally>>()!.CommittedState.Numbers.Single(),
            "view" => record.GetState<GrainStateWithMetaData<Tally>>()!.State.Numbers.Single(),
            _ => record.GetState<LogStateWithMetaData<Counted>>()!.Log.Single().Number,
        };
        Assert.Equal(1, number);
    }

    [Theory]
    [InlineData("persistent")]
    [MemberData(nameof(WrappedKinds))]
    public async Task A_state_is_imported_as_the_class_that_its_grain_declares(string kind)
    {
        // Other tests clear the usual grain, and an import leaves a cleared state out.
        var grain = Test.Client.GetGrain<ITallyGrain>(GrainId.Create(kind, "imported"));
        object state = kind is "log" ? new List<Counted> { new(1) } : new Tally { Numbers = [1] };
        var counts = await Catalog.ImportAsync(NameOf(kind), AsyncEnumerable.Repeat((grain.GetGrainId(), state), 1));
        Assert.Equal(1, counts.Written);
        await grain.AddAsync(2);
        await Test.DeactivateAsync(grain);
        Assert.Equal("1 2", string.Join(' ', await grain.ListAsync()));
    }

    [Fact]
    public async Task Active_grains_of_every_kind_are_erased_and_the_feed_tells_so()
    {
        var grains = Array.ConvertAll(All, kind => Test.Client.GetGrain<ITallyGrain>(GrainId.Create(kind, "tenant/a")));
        await Task.WhenAll(grains.Select(static grain => grain.AddAsync(1)));
        await AddToAllAsync(Test, 1);
        var before = await Catalog.ChangesAsync(cursor: null);

        var receipt = await Test
            .Services.GetRequiredService<IRaftErasures>()
            .EraseAsync(RaftErasure.OfKeyPrefix("tenant/"))
            .WaitAsync(TimeSpan.FromSeconds(60));

        Assert.Equal(
            All.Order(),
            receipt.Deleted.Where(static one => one.Kind != "events").Select(static one => one.Owner).Order()
        );
        var after = await Catalog.ChangesAsync(before.Cursor);
        Assert.Equal(
            All.Length - 1,
            after.Changes.Where(static one => one.Record is null).DistinctBy(static one => one.GrainId).Count()
        );
        Assert.All(await Task.WhenAll(grains.Select(static grain => grain.ListAsync())), Assert.Empty);
        Assert.All(await Task.WhenAll(All.Select(kind => GrainOf(Test, kind).ListAsync())), numbers =>
            Assert.Single(numbers)
        );
    }

    [Fact]
    public async Task The_test_cluster_resets_every_kind_and_seeds_and_reads_only_stored_states()
    {
        await AddToAllAsync(Test, 1);
        foreach (var kind in new[] { "log", "durable" })
        {
            var grain = GrainOf(Test, kind);
            await RefuseAsync("Call the grain", () => Test.SeedStateAsync(grain, new Tally(), NameOf(kind), Provider));
            await RefuseAsync("Call the grain", () => Test.ReadStateAsync<Tally>(grain, NameOf(kind)));
        }

        await Test.DrainAsync();
        Assert.Empty(Announced(GrainOf(Test, "durable")));
        Test.Faults.FailNextWrite(GrainOf(Test, "durable"), RaftWriteFault.Busy);
        await AddToAllAsync(Test, 2);
        await Assert.ThrowsAsync<InvalidOperationException>(() => Test.ResetAsync());
        await AddToAllAsync(Test, 1);
    }

    [Fact]
    public async Task Every_kind_is_restored_from_a_backup_and_continues_on_a_backing_storage()
    {
        using var folder = new TemporaryDirectory();
        var sink = new RaftBackupDirectory(folder.Path);
        await AddToAllAsync(Test, 1);
        await Test.DrainAsync();
        await Test.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);
        await using var target = await StartAsync(static options => options.BackingStorageName = "other");
        await target.Services.GetRequiredService<IRaftBackups>().RestoreAsync("b", sink);
        await AddToAllAsync(target, 2);
        var backing = target.Services.GetRequiredService<NonRaftStorage>();
        await Until.TrueAsync(() => backing.States.Count >= Plain.Length + Wrapped.Length);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Suite", "Slow")]
    public async Task Every_kind_of_a_grain_storage_moves_while_its_grain_is_active(bool isOutward)
    {
        NonRaftStorage other = null!;
        await using var test = await StartAsync(options =>
            (isOutward ? options.MoveTo("other", List) : options.MoveFrom("other", List)).WithState<Tally>(
                "made",
                "state"
            )
        );
        other = test.Services.GetRequiredService<NonRaftStorage>();
        var move = test.Services.GetRequiredKeyedService<IRaftMoveManagement>(Provider);
        await AddToAllAsync(test, 1);
        var rehearsal = await move.RehearseAsync();
        Assert.Empty(rehearsal.Problems);
        Assert.Equal(Plain.Length + Wrapped.Length, rehearsal.States);
        await move.StartAsync();
        await AddToAllAsync(test, 2);
        await Until.AsyncTrue(() => move.GetStatusAsync(), static status => status is { IsSettled: true, Pending: 0 });
        Assert.Empty((await move.CompareAsync()).Problems);
        if (!isOutward)
        {
            var refusal = await Assert.ThrowsAsync<RaftException>(() => move.FinishAsync());
            Assert.Contains("The listing is the application's own", refusal.Message, StringComparison.Ordinal);
        }

        await move.FinishAsync(allowUnlisted: !isOutward);
        await AddToAllAsync(test, 3);

        IAsyncEnumerable<RaftStateId> List(RaftMoveContext context, CancellationToken cancellationToken) =>
            other.States.Keys.Where(static id => All.Contains($"{id.GrainId.Type}")).ToAsyncEnumerable();
    }

    private static ITallyGrain GrainOf(RaftTestCluster test, string type) =>
        test.Client.GetGrain<ITallyGrain>(GrainId.Create(type, "a"));

    private static string NameOf(string kind) =>
        kind switch
        {
            "view" => typeof(ViewTally).FullName!,
            "log" => typeof(LogTally).FullName!,
            "custom-outbox" => typeof(CustomSender).FullName!,
            _ => "state",
        };

    private static RaftIndexBuilder<Tally> StateOf(string kind) =>
        kind switch
        {
            "transactional" => RaftIndex.For<TransactionalTally, Tally>(NameOf(kind)),
            "view" => RaftIndex.For<ViewTally, Tally>(NameOf(kind)),
            "log" => RaftIndex.For<LogTally, Tally>(NameOf(kind)),
            _ => RaftIndex.For<Tally>(GrainType.Create(kind), NameOf(kind)),
        };

    private static RaftIndex<Tally> IndexOf(string kind) =>
        StateOf(kind)
            .On(kind, static tally =>
                tally.Numbers.Count is Unindexable ? throw new FormatException() : tally.Numbers.Count
            )
            .Include("total", static tally => tally.Numbers.Sum());

    private static RaftExpiry ExpiryOf(string kind) =>
        StateOf(kind)
            .ExpireAfter(TimeSpan.FromDays(1), static tally => tally.Numbers.Contains(Undated)
                    ? throw new FormatException()
                : tally.Numbers.Contains(Overdue) ? DateTimeOffset.UnixEpoch
                : default(DateTimeOffset?));

    private static Task<RaftTestCluster> StartAsync(Action<RaftGrainStorageOptions> configure) =>
        RaftTestCluster.StartAsync(1, silo =>
            silo.AddRaftGrainStorage(Provider, configure + (static options => options.Groups = 1))
                .AddRaftGrainStorage("PubSubStore", static options => options.Groups = 1)
                .AddRaftStreams("events", static options => options.Groups = 1)
                .AddRaftJournalStorage(static options => options.Groups = 1)
                .UseJsonJournalFormat(new DefaultJsonTypeInfoResolver())
                .UseTransactions()
                .AddStateStorageBasedLogConsistencyProvider()
                .AddLogStorageBasedLogConsistencyProvider()
                .Services.AddSingleton(new ConcurrentQueue<object>())
                .AddSingleton(Channel.CreateUnbounded<string>())
                .AddSingleton<NonRaftStorage>()
                .AddKeyedSingleton<IGrainStorage>("other", static (services, _) =>
                    services.GetRequiredService<NonRaftStorage>()
                )
        );

    // Each grain must then load all numbers up to this one.
    private static async Task AddToAllAsync(RaftTestCluster test, int number)
    {
        foreach (var kind in All)
        {
            var grain = GrainOf(test, kind);
            await grain.AddAsync(number);
            await test.DeactivateAsync(grain);
            Assert.Equal(
                (kind, string.Join(' ', Enumerable.Range(1, number))),
                (kind, string.Join(' ', await grain.ListAsync()))
            );
        }
    }

    private static async Task RefuseAsync(string pattern, Func<Task> action) =>
        Assert.Matches(pattern, $"{await Record.ExceptionAsync(action)}");

    private async Task<RaftStateRecord> RecordAsync(string kind) =>
        (await Catalog.ReadAsync(GrainId.Create(kind, "a"), NameOf(kind), RaftReadOptions.Linearizable, None))!;

    // The second write would publish what the failed one has left behind.
    private async Task UnderEachFaultAsync(ITallyGrain grain, Func<Task> check)
    {
        foreach (var fault in Enum.GetValues<RaftWriteFault>())
        {
            await Test.ReplayAsync($"{grain.GetGrainId()} write 1: {fault}", StoryAsync, check, () =>
                Task.Run(Heard.Clear)
            );
            Assert.Contains(2, await grain.ListAsync());
        }

        async Task StoryAsync()
        {
            Assert.True(await Record.ExceptionAsync(() => grain.AddAsync(1)) is null or OrleansException);
            await RaftTestCluster.RetryAsync(() => grain.AddAsync(2));
        }
    }

    // What a subscriber of the change feed takes for a grain's events: those beyond the ones that it has seen.
    private List<int> Announced(ITallyGrain grain)
    {
        var seen = new List<int>();
        foreach (var change in Heard.OfType<RaftStateChange>().Where(one => one.GrainId == grain.GetGrainId()))
        {
            var events = $"{change.GrainId.Type}" switch
            {
                "transactional" => change.GetState<TransactionalStateRecord<Tally>>()?.CommittedState.Numbers ?? [],
                "view" => change.GetState<GrainStateWithMetaData<Tally>>()!.State.Numbers,
                "log" => change.GetState<LogStateWithMetaData<Counted>>()!.Log.ConvertAll(static one => one.Number),
                _ => change.GetState<Tally>()!.Numbers,
            };
            seen.AddRange(events.Skip(seen.Count));
        }

        return seen;
    }

    public sealed class Shared : IAsyncLifetime
    {
        public RaftTestCluster Test { get; private set; } = null!;

        public async Task InitializeAsync() =>
            Test = await StartAsync(static options =>
            {
                options.MaxStateSize = 64 << 10;
                options.ChangeFeedProvider = "events";
                options.ChangeFeedStream = static (_, _) => HearingGrain.Stream;
                foreach (var kind in Plain.Concat(["beside-durable", "beside-transactional", "transactional", "view"]))
                {
                    options.Indexes.Add(IndexOf(kind));
                    options.Indexes.Add(ExpiryOf(kind));
                }

                options.Indexes.Add(
                    RaftIndex
                        .For<UniqueTransactional, Tally>("state")
                        .OnEach("unique", static tally => tally.Numbers)
                        .Unique()
                );
                options.Indexes.Add(StateOf("log").ExpireAfter(TimeSpan.FromDays(1)));
            });

        public async Task DisposeAsync() => await Test.DisposeAsync();
    }
}
