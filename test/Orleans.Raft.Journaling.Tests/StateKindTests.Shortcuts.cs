using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

// The messages that the transactions of grain methods save.
public sealed partial class StateKindTests
{
    private ChannelReader<string> Watched => Test.Services.GetRequiredService<Channel<string>>().Reader;

    [Fact]
    public async Task A_grain_checks_its_own_read_without_a_call_and_notices_a_second_activation()
    {
        var grain = Joint("watched", "a");
        await grain.AddJointlyAsync(1, null);
        TakeWatched();

        Assert.Equal(1, await grain.SumJointlyAsync());
        Assert.DoesNotContain(nameof(ITransactionalResourceExtension.CommitReadOnly), TakeWatched());

        await StoreAsync(
            ParticipantOf("watched", "a"),
            new()
            {
                CommittedState = new() { Numbers = [1, 2] },
                CommittedSequenceId = 2,
            }
        );
        await Assert.ThrowsAsync<OrleansBrokenTransactionLockException>(grain.SumJointlyAsync);
        Assert.Equal(3, await grain.SumJointlyAsync());
    }

    [Fact]
    public async Task A_state_for_which_others_wait_manages_a_transaction_that_has_changed_it_last()
    {
        var busy = Joint("watched", "busy");
        var transfers = new List<Task>();
        TakeWatched();
        await Test
            .Services.GetRequiredService<ITransactionClient>()
            .RunTransaction(TransactionOption.Create, async () =>
            {
                await busy.AddJointlyAsync(0, null);
                using (ExecutionContext.SuppressFlow())
                {
                    transfers.Add(Task.Run(() => Joint(Bare, "a").AddJointlyAsync(1, busy)));
                    transfers.Add(Task.Run(() => Joint(Bare, "b").AddJointlyAsync(1, busy)));
                }

                await Watched.ReadAllAsync().Where(static call => call is "AddJointlyAsync").Take(3).LastAsync();
            });
        await Task.WhenAll(transfers);

        // Its own transaction, and at least the transfer behind which the other one has waited.
        Assert.InRange(TakeWatched().Count(static call => call is "PrepareAndCommit"), 2, 3);
        var numbers = await busy.ListAsync();
        Assert.Equal([0, 1, 1], numbers);
        Assert.Equal([1, 1], (await Joint(Bare, "a").ListAsync()).Concat(await Joint(Bare, "b").ListAsync()));
    }

    private List<string> TakeWatched()
    {
        var calls = new List<string>();
        while (Watched.TryRead(out var call))
        {
            calls.Add(call);
        }

        return calls;
    }
}
