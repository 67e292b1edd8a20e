using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A row that one silo's disk can't give back is that disk's fault (docs/safety/commands.md#unreadable-rows).</summary>
public sealed class DamagedRowTests
{
    public enum Reaction
    {
        LetsItPass,
        WrapsIt,
        SwallowsIt,
    }

    [Theory]
    [InlineData(Reaction.LetsItPass)]
    [InlineData(Reaction.WrapsIt)]
    [InlineData(Reaction.SwallowsIt)]
    public void Only_that_replica_stops_and_it_blames_the_disk_whatever_the_state_machine_does(Reaction reaction)
    {
        var cluster = new MiniCluster(machine: _ => new ReactingMachine(reaction));
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.TickUntil(() => cluster.Leader is not null);
        var damaged = cluster.Leader!.Value;
        cluster.LateStates[damaged].IsDamaged = true;

        Assert.Equal(3, cluster.Finish(cluster.AddAsync(damaged, 2)));
        var replica = cluster.Silos[damaged].Replica!;
        Assert.Contains("the state on this silo's disk is damaged", replica.Fault);
        Assert.Contains("000012.sst", replica.Fault);
        Assert.DoesNotContain("the state machine threw", replica.Fault);
        Assert.Null(replica.StoppedAt);
        Assert.True(replica.HasUnreadableState);
    }

    private sealed class ReactingMachine(Reaction reaction) : IStoredStateMachine
    {
        private readonly StoredSumMachine _sum = new();

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            try
            {
                return _sum.Apply(rows, position, command);
            }
            catch (IOException exception) when (reaction != Reaction.LetsItPass)
            {
                return reaction == Reaction.SwallowsIt ? command : throw new InvalidOperationException("no", exception);
            }
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => _sum.Query(rows, query);
    }
}
