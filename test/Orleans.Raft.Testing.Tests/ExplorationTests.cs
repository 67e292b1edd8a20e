using Xunit;

namespace Orleans.Raft.Testing.Tests;

[Collection(nameof(SharedCluster))]
public sealed class ExplorationTests(SharedCluster shared)
{
    private readonly RaftTestCluster _test = shared.Test;

    private IPlainGrain Plain => _test.Client.GetGrain<IPlainGrain>("p; q");

    [Fact]
    public async Task A_story_with_an_outbox_and_an_idempotent_handler_passes_every_fault()
    {
        var plans = await _test.ExploreAsync(() => SellAsync("unique"), CheckTallyAsync);
        Assert.Equal(1 + 11 + 1 + 2 + 11, plans.Distinct().Count());
        Assert.Contains("basket/b write 1: Late, then deactivated", plans);
        Assert.Contains("tally/all delivery 1: Held", plans);
    }

    [Fact]
    public async Task A_handler_that_counts_twice_is_found_and_its_plan_repeats_the_failure()
    {
        var found = await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ExploreAsync(() => SellAsync("sold"), CheckTallyAsync)
        );
        Assert.Equal("tally/all delivery 1: Repeated", found.Plan);
        await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ReplayAsync(found.Plan, () => SellAsync("sold"), CheckTallyAsync)
        );
        await _test.ReplayAsync(found.Plan, () => SellAsync("unique"), CheckTallyAsync);
    }

    [Fact]
    public async Task A_change_that_is_only_in_memory_is_found_by_the_second_check()
    {
        var found = await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ExploreAsync(
                () => RaftTestCluster.RetryAsync(() => Plain.AddOnceAsync("a")),
                async () => Assert.Equal(["a"], await Plain.ListAsync())
            )
        );
        Assert.Equal("no faults", found.Plan);
        Assert.Contains("after the crash of plain/p; q", found.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("register", "reminder", 1)]
    [InlineData("unregister", "reminder", 0)]
    [InlineData("publish", "publish", 0)]
    public async Task A_grain_that_swallows_the_failure_of_a_request_is_found(
        string request,
        string kind,
        int reminders
    )
    {
        var grain = _test.Client.GetGrain<IRequestingGrain>("r");
        var found = await Assert.ThrowsAsync<RaftExplorationException>(() => ExploreAsync(swallows: true));
        Assert.Equal($"requesting/r {kind} 1: Unavailable", found.Plan);
        await _test.ReplayAsync(found.Plan, () => TellAsync(swallows: false), CheckAsync, ArrangeAsync);
        Assert.Equal(
            6,
            (await ExploreAsync(swallows: false)).Count(plan => plan.Contains($" {kind} 1: ", StringComparison.Ordinal))
        );

        Task<IReadOnlyList<string>> ExploreAsync(bool swallows) =>
            _test.ExploreAsync(() => TellAsync(swallows), CheckAsync, ArrangeAsync);

        Task ArrangeAsync() =>
            request is "unregister" ? grain.RequestAsync("register", swallows: false) : Task.CompletedTask;

        Task TellAsync(bool swallows) => RaftTestCluster.RetryAsync(() => grain.RequestAsync(request, swallows));

        async Task CheckAsync()
        {
            Assert.Equal(reminders, await grain.CountRemindersAsync());
            await (request is "publish" ? CheckTallyAsync() : Task.CompletedTask);
        }
    }

    [Fact]
    public async Task Grains_with_random_keys_are_counted_by_type_and_a_story_may_give_up()
    {
        var plans = await _test.ExploreAsync(
            () => _test.Client.GetGrain<IPlainGrain>($"{Guid.NewGuid()}").AddAsync("a"),
            () => Task.CompletedTask
        );
        Assert.Contains("plain/* write 1: Conflict", plans);
    }

    [Fact]
    public async Task A_mistake_that_needs_two_faults_is_found_only_with_two()
    {
        Task Story() => Plain.AddAsync("a").ContinueWith(_ => Plain.AddAsync("b"), TaskScheduler.Default).Unwrap();
        async Task Check() => Assert.NotNull(await _test.ReadStateAsync<Basket>(Plain));

        await _test.ExploreAsync(Story, Check);
        var found = await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ExploreAsync(Story, Check, maxFaults: 2)
        );
        Assert.Equal("plain/p; q write 1: Unavailable; plain/p; q write 2: Unavailable", found.Plan);
        await Assert.ThrowsAsync<RaftExplorationException>(() => _test.ReplayAsync(found.Plan, Story, Check));
    }

    [Fact]
    public async Task What_cannot_be_explored_or_replayed_is_an_error()
    {
        Func<Task> nothing = () => Task.CompletedTask;
        await Assert.ThrowsAsync<InvalidOperationException>(() => _test.ExploreAsync(nothing, nothing));
        await Assert.ThrowsAsync<InvalidOperationException>(() =>
            _test.ReplayAsync("plain/p write 1: Busy", nothing, nothing)
        );
        await Assert.ThrowsAsync<FormatException>(() => _test.ReplayAsync("plain/p write 1: Held", nothing, nothing));
        var failed = await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ExploreAsync(nothing, () => throw new RaftBusyException("Of the check."))
        );
        Assert.Equal("no faults", failed.Plan);

        // Only the first two runs write.
        var runs = 0;
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() =>
            _test.ExploreAsync(() => ++runs <= 2 ? Plain.AddAsync("a") : Task.CompletedTask, nothing)
        );
        Assert.Contains("11 plans could not be tried", error.Message, StringComparison.Ordinal);
    }

    private Task SellAsync(string streamNamespace) =>
        RaftTestCluster.RetryAsync(() => _test.Client.GetGrain<IBasketGrain>("b").AnnounceAsync("a", streamNamespace));

    private async Task CheckTallyAsync() =>
        Assert.Equal(["a"], (await _test.ReadStateAsync<Basket>(_test.Client.GetGrain<ITallyGrain>("all")))?.Items);
}
