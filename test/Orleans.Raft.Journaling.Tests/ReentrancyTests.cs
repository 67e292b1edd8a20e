using Orleans.Concurrency;
using Orleans.Hosting;
using Orleans.Raft.Storage.Transactions;
using Orleans.Transactions.Abstractions;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>Which transactional classes must be reentrant.</summary>
public sealed class ReentrancyTests
{
    private interface ICreating
    {
        [Transaction(TransactionOption.Create)]
        Task BeginAsync();

        [Transaction(TransactionOption.Join), AlwaysInterleave]
        Task JoinAsync();
    }

    [Fact]
    public async Task A_silo_refuses_a_class_whose_turns_would_block_transactions()
    {
        var refusal = await Record.ExceptionAsync(async () =>
        {
            await using var test = await RaftTestCluster.StartAsync(1, static silo =>
                silo.AddRaftGrainStorage("turns", static options => options.Groups = 1).UseTransactions()
            );
        });
        Assert.Contains($"as [Reentrant]: {typeof(TurnTakingGrain)}. ", $"{refusal}", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(typeof(PlainTransactional))]
    [InlineData(typeof(Creating))]
    public void A_class_passes_if_it_inherits_the_attribute_or_no_joining_call_waits_for_its_turn(Type grain) =>
        Assert.False(ReentrancyCheck.BlocksTransactions(grain));

    private abstract class Creating : ICreating
    {
        public abstract Task BeginAsync();

        public abstract Task JoinAsync();
    }
}

public interface ITurnTakingGrain : IGrainWithStringKey
{
    [Transaction(TransactionOption.Join)]
    Task AddAsync(int number);
}

public sealed class TurnTakingGrain([TransactionalState("state", "turns")] ITransactionalState<Tally> tally)
    : Grain,
        ITurnTakingGrain
{
    public Task AddAsync(int number) => tally.PerformUpdate(state => state.Numbers.Add(number));
}
