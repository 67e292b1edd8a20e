using System.Globalization;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>
/// Silos as processes that are frozen, killed, started again and cut off while they call each other's grains. Their
/// clocks run at rates that differ nearly by the 20 % that are allowed.
/// <c>ORLEANS_RAFT_ACTIVATION_SECONDS</c> adds slow schedules and as long a time of random harm, whose choices
/// <c>ORLEANS_RAFT_ACTIVATION_SEED</c> repeats. <c>ORLEANS_RAFT_ACTIVATION_LEASE</c> is the lease in seconds.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class SingleActivationTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(
        FromEnvironment("ORLEANS_RAFT_ACTIVATION_LEASE") ?? 1
    );

    private static readonly double Seconds = FromEnvironment("ORLEANS_RAFT_ACTIVATION_SECONDS") ?? 0;

    public enum Schedule
    {
        PauseKillAndCut,
        MajorityLostInRecovery,
        EachPartialCut,
    }

    private enum Harm
    {
        Freeze,
        CutFromOthers,
        Kill,
        CutFromVoters,
        CutOutgoing,
        CutIncoming,
        CutFromAll,
        FreezeWhileStopping,
    }

    /// <summary>All but the first take more than a minute, so only long runs have them.</summary>
    public static TheoryData<Schedule> Schedules =>
        Seconds > 0 ? [.. Enum.GetValues<Schedule>()] : [Schedule.PauseKillAndCut];

    [Theory]
    [MemberData(nameof(Schedules))]
    public async Task No_call_begins_on_an_activation_that_was_replaced_and_a_pause_of_a_majority_ends_no_cluster(
        Schedule schedule
    )
    {
        await using var silos = new ActivationScene(Lease);
        await silos.AllServeAsync(seconds: 1);
        await (
            schedule switch
            {
                Schedule.MajorityLostInRecovery => LoseMajorityInRecoveryAsync(silos),
                Schedule.EachPartialCut => CutPartiallyAsync(silos),
                _ => PauseKillAndCutAsync(silos),
            }
        );
        Safety.Check(() => Assert.Equal(0, silos.History.Late));
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task Without_the_lease_calls_begin_on_activations_that_were_replaced()
    {
        await using var silos = new ActivationScene(TimeSpan.Zero);
        await silos.AllServeAsync(seconds: 1);
        var busiest = silos.History.Busiest;
        await HarmAsync(silos, busiest, Harm.CutFromAll, () =>
            silos.UntilAsync(busiest, static history => history.Late >= (Seconds > 0 ? 200 : 1))
        );
        Report(silos.History, "cut off");
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task With_no_option_no_call_sees_an_older_state_than_one_that_had_ended_before_it_began()
    {
        await using var silos = new ActivationScene(lease: TimeSpan.FromSeconds(-1));
        await silos.AllServeAsync(seconds: 1);
        foreach (var (silo, harm) in ((Harm[])[Harm.Freeze, Harm.CutFromAll, Harm.Kill]).Index())
        {
            // Long enough for an eviction, and for writes of the other silos to most grains.
            await HarmAsync(silos, silo, harm, static () => PassAsync(3 * SiloHost.ShortEviction));
            silos.Mend();
            output.WriteLine($"{harm}: {await silos.AllServeAsync()} silos joined again");
        }

        for (var silo = 0; silo < ActivationScene.Count; silo++)
        {
            await silos[silo].StopAsync();
            await silos.AllServeAsync(seconds: 1);
        }

        var answers = silos.Tallies;
        var stale = answers.GroupBy(static answer => answer.Grain).Sum(CountStale);
        output.WriteLine(
            $"{stale} of {answers.Count} answers were stale; the highest was {answers.Max(static answer => answer.Value)}"
        );
        Safety.Check(() => Assert.Equal(0, stale));
        Assert.Contains(answers, static answer => answer.Value > 1);
    }

    private static int CountStale(IEnumerable<TallyAnswer> answers)
    {
        var ended = new Queue<TallyAnswer>(answers.OrderBy(static answer => answer.Ended));
        var known = 0;
        var stale = 0;
        foreach (var answer in answers.OrderBy(static answer => answer.Began))
        {
            while (ended.Peek().Ended < answer.Began)
            {
                known = Math.Max(known, ended.Dequeue().Value);
            }

            stale += answer.Value < known ? 1 : 0;
        }

        return stale;
    }

    private async Task PauseKillAndCutAsync(ActivationScene silos)
    {
        var before = silos.Processes;

        // After six seconds their alive times are stale, and the third silo's vote alone would evict them.
        var pause = Seconds > 0 ? Lease + TimeSpan.FromSeconds(6) : SiloHost.ShortEviction + TimeSpan.FromSeconds(0.5);
        await Task.WhenAll(
            HarmAsync(silos, 0, Harm.Freeze, () => PassAsync(pause)),
            HarmAsync(silos, 1, Harm.Freeze, () => PassAsync(pause))
        );

        // Orleans may take those that are slow to come back for dead; the cluster goes on.
        var ended = await silos.AllServeAsync();
        Report(silos.History, $"majority paused, {ended} silos ended");
        Assert.InRange(silos.Processes.Intersect(before).Count(), Seconds > 0 ? 2 : 1, ActivationScene.Count);
        await silos[silos.History.Busiest].KillAsync();
        await silos.AllServeAsync(seconds: 1);
        await ReplaceAsync(silos, silos.History.Busiest, Harm.CutFromAll);
        if (Seconds > 0)
        {
            await HarmLongAsync(silos);
        }
    }

    private static double? FromEnvironment(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } text
            ? double.Parse(text, CultureInfo.InvariantCulture)
            : null;

    private static async Task PassAsync(TimeSpan time)
    {
        using var pause = new PeriodicTimer(time);
        await pause.WaitForNextTickAsync();
    }

    private static async Task HarmAsync(ActivationScene silos, int silo, Harm harm, Func<Task> meanwhile)
    {
        switch (harm)
        {
            case Harm.Freeze:
                await silos[silo].PauseAsync();
                await meanwhile();
                await silos[silo].ResumeAsync();
                return;
            case Harm.FreezeWhileStopping:
                await FreezeWhileStoppingAsync(silos, silo, meanwhile);
                return;
            case Harm.Kill:
                await silos[silo].KillAsync();
                break;
            case Harm.CutFromOthers:
                silos.TreatCalls(silo, CableState.Hangs);
                break;
            case Harm.CutFromVoters:
                silos.TreatVotes(silo, CableState.Hangs);
                break;
            case Harm.CutOutgoing:
                silos.TreatCalls(silo, CableState.Hangs, incoming: false);
                silos.TreatVotes(silo, CableState.Hangs, incoming: false);
                break;
            case Harm.CutIncoming:
                silos.TreatCalls(silo, CableState.Hangs, outgoing: false);
                silos.TreatVotes(silo, CableState.Hangs, outgoing: false);
                break;
            case Harm.CutFromAll:
                silos.TreatCalls(silo, CableState.Hangs);
                silos.TreatVotes(silo, CableState.Hangs);
                break;
        }

        await meanwhile();
    }

    private static async Task FreezeWhileStoppingAsync(ActivationScene silos, int silo, Func<Task> meanwhile)
    {
        var stopping = silos[silo].StopAsync();
        await PassAsync(TimeSpan.FromMilliseconds(60));
        if (!silos[silo].HasExited)
        {
            await HarmAsync(silos, silo, Harm.Freeze, meanwhile);
        }

        // It must end, in order or as one that was declared dead.
        await Task.WhenAny(stopping);
        Assert.True(silos[silo].HasExited, silos.Output);
    }

    /// <summary>Harms a silo until half of its grains have been called on others.</summary>
    private Task ReplaceAsync(ActivationScene silos, int silo, Harm harm) => HarmAsync(silos, silo, harm, async () =>
        {
            var harmed = TimeProvider.System.GetTimestamp();
            var history = await silos.UntilAsync(silo, history =>
            {
                var absences = history.Absences(silo, harmed);
                return 2 * absences.Count(static absence => absence is null) <= absences.Count;
            });
            var absences = history.Absences(silo, harmed);
            Report(silos.History, $"{harm}, the first of {absences.Count} grains was back after {absences.Min()}");
        });

    /// <summary>
    /// The directory asks a silo for its grains, as it takes over from a dead one. That silo does not answer within
    /// <c>SystemResponseTimeout</c>, nor does the table then within <c>OperationTimeout</c>.
    /// </summary>
    private async Task LoseMajorityInRecoveryAsync(ActivationScene silos)
    {
        var (busiest, before) = (silos.History.Busiest, silos.Declarations);
        await silos[(busiest + 1) % ActivationScene.Count].KillAsync();
        await Until.AsyncTrue(() => Task.FromResult(silos.Declarations), now => now > before);
        await PassAsync(Lease - TimeSpan.FromSeconds(0.3));
        silos.TreatCalls(busiest, CableState.Hangs);
        await PassAsync(TimeSpan.FromSeconds(1));
        await HarmAsync(silos, busiest, Harm.CutFromAll, static () => PassAsync(TimeSpan.FromSeconds(50)));
        silos.Mend();
        var started = await silos.AllServeAsync();
        Report(silos.History, $"majority lost while the directory recovered, {started} silos started again");
    }

    private async Task CutPartiallyAsync(ActivationScene silos)
    {
        foreach (var harm in (Harm[])[Harm.CutFromVoters, Harm.CutIncoming, Harm.CutOutgoing, Harm.CutFromOthers])
        {
            await HarmAsync(silos, silos.History.Busiest, harm, static () =>
                PassAsync(Lease + TimeSpan.FromSeconds(10))
            );
            silos.Mend();
            var started = await silos.AllServeAsync();
            Report(silos.History, $"{harm}, {started} silos started again");
        }
    }

    private async Task HarmLongAsync(ActivationScene silos)
    {
        // A silo is still cut off, and goes on calling the grains that it had.
        await PassAsync(TimeSpan.FromSeconds(15));
        foreach (var harm in (Harm[])[Harm.Kill, Harm.Freeze, Harm.FreezeWhileStopping])
        {
            silos.Mend();
            await silos.AllServeAsync();
            await ReplaceAsync(silos, silos.History.Busiest, harm);
        }

        var seed = (int)(FromEnvironment("ORLEANS_RAFT_ACTIVATION_SEED") ?? Environment.TickCount);
        output.WriteLine($"ORLEANS_RAFT_ACTIVATION_SEED={seed}");
        var random = new Random(seed);
        var start = TimeProvider.System.GetTimestamp();
        while (TimeProvider.System.GetElapsedTime(start).TotalSeconds < Seconds)
        {
            await silos.AllServeAsync();
            var harms = Enumerable
                .Range(0, ActivationScene.Count)
                .OrderBy(_ => random.Next())
                .Take(random.Next(1, 3))
                .Select(silo =>
                    (
                        Silo: silo,
                        Harm: random.GetItems(Enum.GetValues<Harm>(), 1)[0],
                        Length: TimeSpan.FromSeconds(1 + (random.NextDouble() * (Lease.TotalSeconds + 7)))
                    )
                )
                .ToList();
            await Task.WhenAll(
                harms.Select(harm => HarmAsync(silos, harm.Silo, harm.Harm, () => PassAsync(harm.Length)))
            );
            silos.Mend();
            Report(
                silos.History,
                string.Join(", ", harms.Select(static harm => $"s{harm.Silo + 1} {harm.Harm} {harm.Length}"))
            );
        }

        await silos.AllServeAsync();
        Report(silos.History, "in the end");
    }

    private void Report(ActivationHistory history, string after) => output.WriteLine($"{after}: {history}");
}
