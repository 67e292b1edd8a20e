using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.Storage;
using Orleans.Transactions;
using RigApplication;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>What docs/guarantees.md#retrying-a-call promises.</summary>
[Collection(nameof(SharedCluster))]
public sealed class RetryTests(SharedCluster shared)
{
    private readonly RaftTestCluster _test = shared.Test;

    private IJarGrain Jar { get; } = shared.Test.Client.GetGrain<IJarGrain>($"{Guid.NewGuid()}");

    [Fact]
    public async Task A_refused_change_is_neither_seen_by_the_next_call_nor_stored_on_deactivation()
    {
        _test.Faults.FailNextWrite(Jar, RaftWriteFault.Busy);
        await Assert.ThrowsAsync<RaftBusyException>(() => Jar.DepositAsync(Guid.CreateVersion7()));
        Assert.Equal(0, await Jar.GetCentsAsync());
    }

    [Fact]
    public Task A_deposit_with_an_id_counts_once_under_every_fault()
    {
        var id = Guid.CreateVersion7();
        return _test.ExploreAsync(
            () => RaftTestCluster.RetryAsync(() => Jar.DepositAsync(id)),
            async () => Assert.Equal(10, await Jar.GetCentsAsync())
        );
    }

    [Fact]
    public async Task A_deposit_and_a_transfer_over_the_outbox_count_once_under_every_fault()
    {
        await using var test = await RaftTestCluster.StartAsync(1, silo =>
            silo.AddRaftGrainStorage("raft", options => options.Groups = 1)
                .AddRaftStreams("events", options => options.Groups = 1)
        );
        var (payer, payee) = (test.Client.GetGrain<IWalletGrain>("a"), test.Client.GetGrain<IWalletGrain>("b"));
        var (deposit, transfer) = (Guid.CreateVersion7(), Guid.CreateVersion7());
        await test.ExploreAsync(
            async () =>
            {
                await RaftTestCluster.RetryAsync(() => payer.DepositAsync(deposit, 7));
                await RaftTestCluster.RetryAsync(() => payer.TransferAsync(transfer, 5, "b"));
            },
            async () => Assert.Equal((2, 5), (await payer.GetCentsAsync(), await payee.GetCentsAsync()))
        );
    }

    [Fact]
    public async Task A_burst_of_deposits_whose_ids_arrive_in_any_order_has_a_known_end()
    {
        var ids = Enumerable.Range(0, 1200).Select(_ => Guid.CreateVersion7()).OrderDescending().ToArray();
        await Task.WhenAll(ids.Select(id => RaftTestCluster.RetryAsync(() => Jar.DepositAsync(id))));
        Assert.Equal(12_000, await Jar.GetCentsAsync());
    }

    [Fact]
    public void Only_a_failure_that_may_pass_is_worth_repeating_also_as_the_cause_of_an_abort()
    {
        Exception[] passing =
        [
            new TimeoutException(),
            new SiloUnavailableException(),
            new InconsistentStateException(),
            new RaftUnavailableException(""),
            new RaftBusyException(""),
            new RaftIndexNotReadyException(""),
            new OutcomeUnknownException(""),
            new OperationCanceledException(),
            new OperationCanceledException(new CancellationToken(canceled: true)),
            new OrleansCascadingAbortException("id"),
            new OrleansTransactionTransientFailureException("id", ""),
            new OrleansTransactionInDoubtException("id"),
            new OrleansStartTransactionFailedException(new OrleansTransactionOverloadException()),
            new AggregateException(new TimeoutException()),
        ];
        Exception[] final =
        [
            new InvalidOperationException("The application refuses it.", new TimeoutException()),
            new RaftDuplicateValueException("", "email"),
            new OrleansReadOnlyViolatedException("id"),
            new OrleansTransactionsDisabledException(),
            new AggregateException(new TimeoutException(), new FormatException()),
            Record.Exception(() => new RecentCalls { Forgotten = Guid.AllBitsSet }.TryAdd(Guid.CreateVersion7())),
        ];
        Assert.All(passing.Concat(passing.Select(Aborted)), static one => Assert.True(one.IsWorthRepeating()));
        Assert.All(final.Concat(final.Select(Aborted)), static one => Assert.False(one.IsWorthRepeating()));

        static Exception Aborted(Exception cause) => new OrleansTransactionAbortedException("id", cause);
    }

    [Fact]
    public async Task The_test_cluster_does_not_repeat_a_call_whose_id_is_forgotten()
    {
        var id = Guid.CreateVersion7();
        await _test.SeedStateAsync(Jar, new Wallet { Calls = new() { Forgotten = id } });
        var attempts = 0;
        await Assert.ThrowsAsync<OutcomeUnknownException>(() =>
            RaftTestCluster.RetryAsync(() =>
            {
                attempts++;
                return Jar.DepositAsync(id);
            })
        );
        Assert.Equal(1, attempts);
    }

    [Theory]
    [InlineData(25, 256, 7_501)]
    [InlineData(1000, 256, 16_384)]
    [InlineData(25, 4, 256)]
    [InlineData(25, 20_000, 20_000)]
    [InlineData(0.1, 256, 256)]
    public void Ids_are_kept_for_five_minutes_within_a_least_and_a_greatest_number(
        double perSecond,
        int capacity,
        int kept
    )
    {
        var calls = new RecentCalls();
        var ids = Enumerable
            .Range(0, 21_000)
            .Select(at => Guid.CreateVersion7(DateTimeOffset.UnixEpoch.AddMilliseconds(at * (1000 / perSecond))))
            .ToArray();
        Assert.All(ids, id => Assert.True(calls.TryAdd(id, capacity)));
        Assert.Equal(ids[^kept..], calls.Ids);
        Assert.False(calls.TryAdd(ids[^kept], capacity));
        Assert.Throws<OutcomeUnknownException>(() => calls.TryAdd(ids[^(kept + 1)], capacity));
    }

    [Fact]
    public void A_caller_whose_clock_is_ahead_makes_no_other_id_look_old()
    {
        var calls = new RecentCalls();
        Assert.All(Enumerable.Range(0, 1000), at =>
            Assert.True(calls.TryAdd(Guid.CreateVersion7(DateTimeOffset.UtcNow.AddDays(at % 2))))
        );
        Assert.Equal(Guid.Empty, calls.Forgotten);
    }

    [Theory]
    [InlineData(4)]
    [InlineData(256)]
    public void A_flood_of_ids_from_the_future_harms_only_its_own_calls(int capacity)
    {
        var calls = new RecentCalls();
        var now = DateTimeOffset.UtcNow;
        var early = Guid.CreateVersion7(now.AddMinutes(-1));
        Guid[] future = [.. Enumerable.Range(0, 4096).Select(at => Guid.CreateVersion7(now.AddHours(1 + at)))];
        Assert.All([early, .. future], id => Assert.True(calls.TryAdd(id, capacity)));

        var refused = Guid.CreateVersion7(now.AddHours(1));
        Assert.Throws<ArgumentException>(() => calls.TryAdd(refused, capacity));
        Assert.Throws<ArgumentException>(() => new RecentCalls<int> { Ids = calls.Ids }.TryGetAnswer(refused, out _));
        Assert.All([early, future[0], future[^1]], id => Assert.False(calls.TryAdd(id, capacity)));
        Assert.True(calls.TryAdd(Guid.CreateVersion7(), capacity));
        Assert.True(calls.TryAdd(Guid.CreateVersion7(now.AddSeconds(2)), capacity));
    }

    [Fact]
    public void An_answer_stays_with_its_id_until_both_are_forgotten_with_every_serializer()
    {
        var ids = Enumerable
            .Range(1, 4)
            .Select(day => Guid.CreateVersion7(DateTimeOffset.UnixEpoch.AddDays(day)))
            .ToArray();
        var calls = new RecentCalls<string?>();
        Assert.All([2, 0, 3, 1], index => calls.Add(ids[index], index == 3 ? null : $"{index}", capacity: 3));

        IGrainStorageSerializer[] serializers =
        [
            ActivatorUtilities.CreateInstance<JsonGrainStorageSerializer>(_test.Services),
            ActivatorUtilities.CreateInstance<OrleansGrainStorageSerializer>(_test.Services),
        ];
        var copies = serializers
            .Select(one => one.Deserialize<RecentCalls<string?>>(one.Serialize(calls))!)
            .Append(
                System.Text.Json.JsonSerializer.Deserialize<RecentCalls<string?>>(
                    System.Text.Json.JsonSerializer.Serialize(calls)
                )!
            );
        Assert.All(copies, copy =>
        {
            Assert.Equal(
                ["1", "2", null],
                ids[1..].Select(id => copy.TryGetAnswer(id, out var answer) ? answer : "none")
            );
            Assert.False(copy.TryGetAnswer(Guid.CreateVersion7(), out _));
            Assert.Throws<OutcomeUnknownException>(() => copy.TryGetAnswer(ids[0], out _));
            Assert.Throws<ArgumentException>(() => copy.Add(ids[1], "again"));
        });
    }

    [Fact]
    public void A_key_is_remembered_from_its_first_arrival_and_never_forgotten_early()
    {
        var (calls, time, hour) = (new RecentCalls(), new FakeTimeProvider(), TimeSpan.FromHours(1));
        var (brief, lasting) = ($"{Guid.NewGuid()}", "order 17");
        Assert.True(calls.TryAddKey(lasting, TimeSpan.MaxValue, capacity: 2, time));
        Assert.True(TryAdd(brief));

        time.Advance(hour);
        Assert.False(TryAdd(brief));
        Assert.Throws<RaftBusyException>(() => TryAdd("third"));

        time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.True(TryAdd(brief));
        Assert.False(TryAdd(lasting));
        Assert.Equal(2 * 24, calls.Keys!.Length);
        Assert.Throws<ArgumentException>(() => TryAdd(""));

        bool TryAdd(string key) => calls.TryAddKey(key, hour, capacity: 2, time);
    }

    [Fact]
    public void An_answer_stays_with_its_key_with_every_serializer()
    {
        var (calls, time) = (new RecentCalls<int>(), new FakeTimeProvider());
        Assert.All([3, 1, 4, 2], hours => calls.AddKey($"{hours}", hours, TimeSpan.FromHours(hours), time));
        time.Advance(TimeSpan.FromHours(2.5));
        calls.AddKey("1", 5, TimeSpan.FromHours(1), time);

        IGrainStorageSerializer[] serializers =
        [
            ActivatorUtilities.CreateInstance<JsonGrainStorageSerializer>(_test.Services),
            ActivatorUtilities.CreateInstance<OrleansGrainStorageSerializer>(_test.Services),
        ];
        var json = System.Text.Json.JsonSerializer.Serialize(calls);
        var copies = serializers
            .Select(one => one.Deserialize<RecentCalls<int>>(one.Serialize(calls))!)
            .Append(System.Text.Json.JsonSerializer.Deserialize<RecentCalls<int>>(json)!);
        Assert.All(copies, copy =>
        {
            Assert.Equal(
                [5, 0, 3, 4],
                Enumerable
                    .Range(1, 4)
                    .Select(key => copy.TryGetAnswer($"{key}", out var answer, time: time) ? answer : 0)
            );
            Assert.Throws<RaftBusyException>(() => copy.TryGetAnswer("2", out _, capacity: 3, time));
            Assert.Throws<ArgumentException>(() => copy.AddKey("3", 0, TimeSpan.FromHours(1), time));
        });
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(16_384)]
    public void The_ids_have_the_bytes_of_a_plain_list_and_a_copy_has_its_own(int count)
    {
        var serializer = _test.Services.GetRequiredService<Serialization.Serializer>();
        var calls = new RecentCalls { Ids = [.. Enumerable.Range(0, count).Select(_ => Guid.CreateVersion7())] };

        // The reference to the text must still lead to it.
        var text = "shared";
        var bytes = serializer.SerializeToArray((calls, text, text));
        Assert.Equal(serializer.SerializeToArray((new ListedCalls { Ids = calls.Ids }, text, text)), bytes);
        Assert.Equal(calls.Ids, serializer.Deserialize<(RecentCalls, string, string)>(bytes).Item1.Ids);

        var copy = _test.Services.GetRequiredService<Serialization.DeepCopier>().Copy(calls)!;
        Assert.NotSame(calls.Ids, copy.Ids);
        Assert.Equal(calls.Ids, copy.Ids);
    }

    // Earlier releases read and write the first two members, and skip the third.
    [Fact]
    public void The_stored_form_has_only_the_ids_the_newest_forgotten_one_and_the_keys() =>
        Assert.Equal(
            ["_ids", "<Forgotten>k__BackingField", "<Keys>k__BackingField"],
            typeof(RecentCalls)
                .GetFields(BindingFlags.Instance | BindingFlags.NonPublic | BindingFlags.Public)
                .Select(one => one.Name)
        );

    [Fact]
    public void An_id_that_may_have_been_forgotten_is_refused_with_every_serializer()
    {
        Guid[] ids =
        [
            .. Enumerable.Range(1, 4).Select(day => Guid.CreateVersion7(DateTimeOffset.UnixEpoch.AddDays(day))),
        ];
        var calls = new RecentCalls();
        Assert.All([2, 0, 3], index => Assert.True(calls.TryAdd(ids[index], capacity: 2)));
        RecentCalls[] copies =
        [
            Copy<JsonGrainStorageSerializer>(),
            Copy<OrleansGrainStorageSerializer>(),
            System.Text.Json.JsonSerializer.Deserialize<RecentCalls>(System.Text.Json.JsonSerializer.Serialize(calls))!,
        ];
        Assert.All(copies, copy =>
        {
            Assert.Equal(ids[2..], copy.Ids);
            Assert.False(copy.TryAdd(ids[2]));
            Assert.Throws<OutcomeUnknownException>(() => copy.TryAdd(ids[0]));
            Assert.True(copy.TryAdd(ids[1]));
        });
        Assert.Throws<ArgumentException>(() => calls.TryAdd(Guid.NewGuid()));

        RecentCalls Copy<T>()
            where T : IGrainStorageSerializer
        {
            var serializer = ActivatorUtilities.CreateInstance<T>(_test.Services);
            return serializer.Deserialize<RecentCalls>(serializer.Serialize(calls))!;
        }
    }
}

/// <summary>The members of <see cref="RecentCalls"/>, with Orleans' own codecs.</summary>
[GenerateSerializer]
public sealed class ListedCalls
{
    [Id(0)]
    public List<Guid> Ids { get; set; } = [];

    [Id(1)]
    public Guid Forgotten { get; set; }

    [Id(2)]
    public byte[]? Keys { get; set; }
}

public interface IJarGrain : IGrainWithStringKey
{
    Task DepositAsync(Guid id, SiloAddress? migratesTo = null);

    Task<int> GetCentsAsync();
}

/// <summary>Tries on deactivation to store what a failed write has left in memory.</summary>
public sealed class JarGrain([PersistentState("jar", "raft")] IPersistentState<Wallet> jar) : Grain, IJarGrain
{
    private bool _writesOnDeactivation;

    public async Task DepositAsync(Guid id, SiloAddress? migratesTo = null)
    {
        if (migratesTo is not null)
        {
            RequestContext.Set(Runtime.Placement.IPlacementDirector.PlacementHintKey, migratesTo);
            MigrateOnIdle();
        }

        if (jar.State.Calls.TryAdd(id))
        {
            (jar.State.Cents, _writesOnDeactivation) = (jar.State.Cents + 10, migratesTo is null);
            await jar.WriteStateAsync();
            _writesOnDeactivation = false;
        }
    }

    public Task<int> GetCentsAsync() => Task.FromResult(jar.State.Cents);

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        _writesOnDeactivation ? jar.WriteStateAsync(cancellationToken) : Task.CompletedTask;
}
