using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Leaders whose backing storage holds them up, where others are no better off.</summary>
public sealed class HandOverTests
{
    private const int TicksOfAMinute = 60 * 20;

    private readonly TaskCompletionSource _answer = new();

    [Fact]
    public void Where_no_backing_storage_answers_leadership_comes_to_rest()
    {
        var cluster = Start(well: 0);
        var first = cluster.Leader;
        cluster.TickUntil(() => cluster.Leader is { } leader && leader != first, maxTicks: 60);
        Pass(cluster, TicksOfAMinute);

        // Each hand-over is a term.
        var terms = cluster.Ask(1, node => node.Term);
        Pass(cluster, 10 * TicksOfAMinute);
        Assert.InRange(cluster.Ask(1, node => node.Term) - terms, 1, 12);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Where_one_backing_storage_answers_its_silo_leads_soon(int well)
    {
        var cluster = Start(well);
        cluster.TickUntil(() => cluster.Leader == well, maxTicks: 120);
        Pass(cluster, TicksOfAMinute);
        Assert.Equal(well, cluster.Leader);
    }

    private static void Pass(MiniCluster cluster, int ticks)
    {
        for (var tick = 0; tick < ticks; tick++)
        {
            cluster.Tick();
        }
    }

    private MiniCluster Start(int well)
    {
        var cluster = new MiniCluster(machine: silo => new HeldUpSumMachine(
            () => silo == well ? Task.CompletedTask : _answer.Task,
            () => Task.CompletedTask,
            () => sizeof(long),
            () => Task.CompletedTask
        ));
        cluster.TickUntil(() => cluster.Leader is not null);
        return cluster;
    }
}
