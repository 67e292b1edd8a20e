using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A replica that has stopped is over: whoever waited for it opens its log and its rows anew.</summary>
public sealed class EndingTests
{
    private Action _applies = static () => { };

    [Fact]
    public void What_came_together_with_the_wish_to_stop_is_not_applied_beside_the_successor()
    {
        var cluster = new MiniCluster(machine: _ => new WatchedMachine(() => _applies()));
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        cluster.TickUntil(() => cluster.Leader is not null);
        var leader = cluster.Leader!.Value;
        var follower = (leader % 3) + 1;

        // The follower has the next entry on its disk; the news that it is committed waits.
        var news = new List<ChannelItem>();
        cluster.Passes = (_, to, item) =>
        {
            var isNews =
                to == follower && item.Kind == ChannelItemKind.Message && item.ReadMessage() is { Entries.Count: 0 };
            if (isNews)
            {
                news.Add(item);
            }

            return !isNews;
        };
        Assert.Equal(3, cluster.Finish(cluster.AddAsync(leader, 2)));
        cluster.TickUntil(() =>
            news.Exists(item => item.ReadMessage().Commit == cluster.Ask(leader, node => node.Committed))
        );

        // Whoever waits for the end goes on on another thread, while the rest of the burst runs here.
        var stopping = cluster.Silos[follower].Replica!;
        _applies = () =>
        {
            if (stopping.Stopped.IsCompleted && cluster.Silos[follower].Replica == stopping)
            {
                cluster.Start(follower);
            }
        };
        stopping.PostStop();
        cluster.Receive(leader, follower, news[^1]);
        cluster.Settle();
        if (cluster.Silos[follower].Replica == stopping)
        {
            cluster.Start(follower);
        }

        cluster.Passes = (_, _, _) => true;
        Assert.Equal(7, cluster.Finish(cluster.AddAsync(leader, 4)));
        cluster.TickUntil(() =>
            cluster.Ask(follower, node => node.Applied) == cluster.Ask(leader, node => node.Applied)
        );
        Assert.Equal(7, SumMachine.Number(cluster.Finish(cluster.Silos[follower].Replica!.QueryAsync(default))));
    }

    // What the successor saves replaces the parts that it finds in the store; those that came later would stay.
    [Fact]
    public async Task A_state_that_is_still_being_saved_holds_the_successor_up()
    {
        var cluster = new MiniCluster();
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        var (stopping, disk) = (cluster.Silos[1].Replica!, cluster.LateStates[1]);
        cluster.TickUntil(() => cluster.Machines[1].Sum == 1);
        disk.IsLate = true;
        var saved = stopping.SaveAsync();
        cluster.Settle();
        var ending = stopping.EndAsync();
        cluster.Settle();
        await stopping.Stopped;
        Assert.False(SpinWait.SpinUntil(() => ending.IsCompleted, TimeSpan.FromMilliseconds(100)));
        disk.LetGo();
        await ending;
        Assert.True(await saved);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_command_for_replicas_that_have_all_stopped_was_not_done_and_its_caller_hears_so(bool isFault)
    {
        var cluster = new MiniCluster();
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        foreach (var silo in cluster.Silos.Skip(1))
        {
            if (isFault)
            {
                silo.Replica!.PostFault("its disk has failed");
            }
            else
            {
                silo.Replica!.PostStop();
            }
        }

        cluster.Settle();
        Assert.Throws<RaftUnavailableException>(() => cluster.Finish(cluster.AddAsync(1, 1)));
    }

    private sealed class WatchedMachine(Action applies) : IStoredStateMachine
    {
        private readonly StoredSumMachine _inner = new();

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            applies();
            return _inner.Apply(rows, position, command);
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => _inner.Query(rows, query);
    }
}
