using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>The restraint that silos ask for, with callers whose latency depends on it.</summary>
public sealed class CallerLatencyMonitorTests
{
    private CallerLatencyMonitor[] _silos = [new(TimeSpan.Zero)];
    private TimeSpan _now;

    private int Restraint => _silos.Max(static silo => silo.Restraint);

    [Fact]
    public void A_trickle_of_calls_asks_for_nothing()
    {
        Run(static _ => (100, 5), isOverloaded: true);

        Assert.Equal(0, Run(static _ => (1, 100)).Max());
    }

    [Fact]
    public void A_stall_keeps_the_restraint_although_no_call_ends()
    {
        Run(static _ => (100, 5), isOverloaded: true);

        Assert.Equal(SiloLoad.MostRestraint - 1, Run(static _ => (0, 0), isOverloaded: true).Min());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(12)]
    public void Callers_that_do_not_suffer_ask_only_for_probes(int silos)
    {
        while (_silos.Length < silos)
        {
            Run(static _ => (100, 5));
            _silos = [.. _silos, new(_now)];
        }

        AssertOnlyProbes(Run(static restraint => (100, restraint == 0 ? 7 : 5)));
    }

    [Theory]
    [InlineData(100, 20)]
    [InlineData(60, 2)]
    public void The_restraint_settles_where_callers_cease_to_suffer(int calls, double milliseconds)
    {
        var seen = Run(restraint => restraint < 5 ? (calls, milliseconds) : (100, milliseconds / 2));

        Assert.Equal((4, 5), (seen.Min(), seen.Order().ElementAt(seen.Count / 2)));
    }

    [Fact]
    public void A_latency_that_restraint_does_not_lower_becomes_the_usual_one()
    {
        Run(static _ => (100, 5));

        AssertOnlyProbes(Run(static _ => (100, 50)));
    }

    [Fact]
    public void A_slow_beginning_does_not_remain_the_measure()
    {
        Run(static _ => (100, 500));

        Assert.Equal(2, Run(static restraint => (100, restraint < 3 ? 50 : 5)).Min());
    }

    [Fact]
    public void An_overload_never_becomes_usual() =>
        Assert.Equal(SiloLoad.MostRestraint - 1, Run(static _ => (100, 5), isOverloaded: true).Min());

    [Fact]
    public void The_tail_leaves_out_the_slowest_hundredth()
    {
        var latencies = new CallerLatencies();
        foreach (var milliseconds in Enumerable.Repeat(1, 197).Concat([8, 64, int.MaxValue]))
        {
            latencies.Add(TimeSpan.FromMilliseconds(milliseconds));
        }

        var window = latencies.Take(TimeSpan.FromSeconds(2));

        Assert.Equal((100.0, 8.0, 0), (window.PerSecond, window.Tail, latencies.Count));
    }

    private static void AssertOnlyProbes(List<int> seen) =>
        Assert.InRange(seen.Count(static restraint => restraint > 0), 1, seen.Count / 7);

    // Returns the restraint in each window, once it has settled.
    private List<int> Run(Func<int, (int Calls, double Milliseconds)> callersAt, bool isOverloaded = false)
    {
        var seen = new List<int>();
        while (seen.Count < 400)
        {
            var (calls, milliseconds) = callersAt(Restraint);
            _now += TimeSpan.FromMilliseconds(250);
            foreach (var silo in _silos)
            {
                for (var call = 0; call < calls; call++)
                {
                    silo.Latencies.Add(TimeSpan.FromMilliseconds(milliseconds));
                }

                silo.OnTick(_now, _silos.Max(other => other == silo ? 0 : other.Restraint), isOverloaded);
            }

            seen.Add(Restraint);
        }

        return seen[100..];
    }
}
