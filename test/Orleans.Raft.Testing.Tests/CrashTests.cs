using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.EventSourcing;
using Orleans.Providers;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>Mistakes that only a crash or a lost answer shows, and explorations that could not try everything.</summary>
[Collection(nameof(SharedCluster))]
public sealed class CrashTests(SharedCluster shared)
{
    private readonly RaftTestCluster _test = shared.Test;

    private IPayerGrain Payer => _test.Client.GetGrain<IPayerGrain>("p");

    private ILedgerGrain Ledger => _test.Client.GetGrain<ILedgerGrain>("l");

    private ConcurrentQueue<string> Credits => _test.Services.GetRequiredService<ConcurrentQueue<string>>();

    [Fact]
    public async Task A_debit_whose_credit_is_recorded_nowhere_is_found() =>
        Assert.Equal("payer/p write 1: Crash", await FindAsync(Payer.PayAsync, () => Task.FromResult(Credits.Count)));

    [Fact]
    public async Task A_grain_that_saves_only_on_deactivation_is_found() =>
        Assert.Equal("no faults", await FindAsync(Payer.NoteAsync, Payer.CountAsync));

    [Fact]
    public async Task An_event_sourced_deposit_needs_an_id()
    {
        foreach (var plan in (string[])["ledger/l write 1: Crash", "ledger/l answer 1: Lost"])
        {
            await Assert.ThrowsAsync<RaftExplorationException>(() => ReplayAsync(plan, id: null));
            await ReplayAsync(plan, "id");
        }

        Task ReplayAsync(string plan, string? id) =>
            _test.ReplayAsync(
                plan,
                () => RaftTestCluster.RetryAsync(() => Ledger.DepositAsync(id)),
                async () => Assert.Equal(1, await Ledger.CountAsync())
            );
    }

    [Fact]
    public async Task An_event_sourced_story_that_writes_only_in_its_first_run_does_not_pass()
    {
        var runs = 0;
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() =>
            _test.ExploreAsync(
                () => ++runs == 1 ? Ledger.DepositAsync(null) : Task.CompletedTask,
                () => Task.CompletedTask
            )
        );
        Assert.Matches("plans could not be tried", error.Message);
    }

    [Fact]
    public async Task Writes_after_the_story_or_after_a_fault_are_reported()
    {
        await _test.ExploreAsync(
            () => RaftTestCluster.RetryAsync(() => _test.Client.GetGrain<IPlainGrain>("p").AddAsync("a")),
            () => Ledger.DepositAsync("id")
        );
        Assert.Contains("ledger/l (written after the story had ended)", _test.UnexploredWrites);
        Assert.Contains("plain/p write 2 (only after a fault; raise maxFaults)", _test.UnexploredWrites);
    }

    [Fact]
    public Task An_event_that_is_acknowledged_without_its_confirmation_is_found() =>
        Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ReplayAsync(
                "ledger/l write 1: CrashBefore",
                () => RaftTestCluster.RetryAsync(() => Ledger.DepositAsync("id", confirms: false)),
                async () => Assert.Equal(1, await Ledger.CountAsync())
            )
        );

    private async Task<string> FindAsync(Func<Task> call, Func<Task<int>> count)
    {
        var found = await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ExploreAsync(
                () => RaftTestCluster.RetryAsync(call),
                async () => Assert.Equal(1, await count()),
                () => Task.Run(Credits.Clear)
            )
        );
        Assert.IsType<Xunit.Sdk.EqualException>(found.InnerException);
        return found.Plan;
    }
}

public interface IPayerGrain : IGrainWithStringKey
{
    /// <summary>Survives every failure of its write, but not a crash between that and the credit.</summary>
    Task PayAsync();

    Task NoteAsync();

    Task<int> CountAsync();
}

[StorageProvider(ProviderName = "raft")]
public sealed class PayerGrain(ConcurrentQueue<string> credits) : Grain<Basket>, IPayerGrain
{
    public async Task PayAsync()
    {
        if (State.Items is [])
        {
            await RaftTestCluster.RetryAsync(async () =>
            {
                await ReadStateAsync();
                State.Items = ["debit"];
                await WriteStateAsync();
            });
            credits.Enqueue("credit");
        }
    }

    public Task NoteAsync()
    {
        State.Items = ["note"];
        return Task.CompletedTask;
    }

    public Task<int> CountAsync() => Task.FromResult(State.Items.Count);

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        State.Items is ["note"] ? WriteStateAsync() : Task.CompletedTask;
}

public interface ILedgerGrain : IGrainWithStringKey
{
    Task DepositAsync(string? id, bool confirms = true);

    Task<int> CountAsync();
}

[StorageProvider(ProviderName = "raft")]
public sealed class LedgerGrain : JournaledGrain<Basket, string>, ILedgerGrain
{
    public Task DepositAsync(string? id, bool confirms = true)
    {
        if (id is null || !TentativeState.Items.Contains(id))
        {
            RaiseEvent(id ?? "");
        }

        return confirms ? ConfirmEvents() : Task.CompletedTask;
    }

    public Task<int> CountAsync() => Task.FromResult(State.Items.Count);

    protected override void TransitionState(Basket state, string @event) => state.Items.Add(@event);
}
