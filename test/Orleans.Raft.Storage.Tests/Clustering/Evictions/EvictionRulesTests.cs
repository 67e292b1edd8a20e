using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;
using Xunit;
using static Orleans.Raft.Storage.Clustering.EvictionRules;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class EvictionRulesTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly SiloContact Closed = new(Second, IsOpen: false, WasClosed: true);

    [Fact]
    public void A_silent_silo_gets_its_time_and_a_crashed_one_does_not()
    {
        var lost = Case(new(3, 3), 3, heard: [1, 2]);
        Assert.Null(Judge(lost));
        Assert.Null(Judge(lost with { SiloContact = Closed }));
        Assert.Equal(EvictionDelayReason.RecentlyHeard, Judge(lost with { SiloContact = Silent(14) }));
        Assert.Equal(EvictionDelayReason.RecentlyHeard, Judge(lost with { SiloContact = default }));
        Assert.Null(Judge(lost with { SiloContact = Silent(1), EvictAfter = null }));
    }

    [Fact]
    public void A_silo_whose_voter_answers_has_not_crashed_and_gets_a_minute()
    {
        var alive = Case(new(3, 3), 3, heard: [1, 2, 3]);
        Assert.Equal(EvictionDelayReason.VoterAnswers, Judge(alive));
        Assert.Equal(EvictionDelayReason.RecentlyHeard, Judge(alive with { SiloContact = Closed }));
        Assert.Null(Judge(alive with { SiloContact = Silent(60) }));
    }

    [Fact]
    public void A_breakpoint_evicts_nothing_until_the_process_ends()
    {
        var debugged = Case(new(3, 3), 3, heard: [1, 2]) with { MayBeDebugged = true };
        Assert.Equal(EvictionDelayReason.Breakpoint, Judge(debugged with { SiloContact = Silent(3600) }));
        Assert.Null(Judge(debugged with { SiloContact = Closed }));
        Assert.Null(Judge(debugged with { SiloContact = Silent(15) with { IsOpen = false } }));
    }

    [Fact]
    public void A_voter_that_the_table_needs_stays_whatever_the_settings()
    {
        var table = new SiloTable(4, 3);
        var waking = Case(table, 2, heard: [1]) with { SiloContact = Silent(3600), EvictAfter = null };
        Assert.Equal(EvictionDelayReason.TableNeedsIt, Judge(waking));
        Assert.Null(Judge(waking with { SuspectedFor = LongSilence }));
        Assert.Equal(
            EvictionDelayReason.TableNeedsIt,
            Judge(Case(table, 2, heard: [1, 2]) with { SuspectedFor = LongSilence })
        );
        Assert.Null(Judge(Case(table, 4, heard: [1])));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(5001)]
    public void An_evicted_voter_that_has_yet_to_exit_is_no_part_of_the_majority(int lease)
    {
        var table = new SiloTable(3, 3);
        table[3] = (table[3] with { FaultZone = lease }).Ended(1);
        Assert.Equal(EvictionDelayReason.TableNeedsIt, Judge(Case(table, 2, heard: [1, 3])));
        table.Start(3, SiloStatus.Joining);
        Assert.Null(Judge(Case(table, 2, heard: [1, 3])));
    }

    [Fact]
    public void A_silo_that_a_group_needs_gets_a_minute()
    {
        var table = new SiloTable(9, 3);
        table.End(4, by: 4);
        var needed = Case(table, 5, heard: [1, 2, 3]) with
        {
            Groups =
            [
                ["s4", "s5", "s6"],
            ],
        };
        Assert.Equal(EvictionDelayReason.GroupNeedsIt, Judge(needed));
        Assert.Null(Judge(needed with { SiloContact = Silent(60) }));
        Assert.Equal(EvictionDelayReason.RecentlyHeard, Judge(needed with { SiloContact = Closed }));
        Assert.Null(Judge(needed with { SiloContact = Closed with { Silence = 15 * Second } }));
        Assert.Null(
            Judge(
                needed with
                {
                    Groups =
                    [
                        ["s5"],
                        ["s5", "s6", "s7"],
                        ["s4", "s6", "s7"],
                    ],
                }
            )
        );
    }

    [Fact]
    public void A_second_silent_silo_is_no_part_of_the_majority_of_a_group()
    {
        var table = new SiloTable(5, 3);
        var paused = Case(table, 5, heard: [1, 2, 3]) with
        {
            Groups =
            [
                ["s1", "s4", "s5"],
            ],
        };
        Assert.Null(Judge(paused));
        Assert.Equal(EvictionDelayReason.GroupNeedsIt, Judge(paused with { Silent = [table[4].Silo] }));
    }

    [Fact]
    public void A_lost_zone_is_evicted_and_a_cascade_ends_there()
    {
        var table = new SiloTable(9, 3);
        foreach (var silo in (int[])[3, 6, 9])
        {
            Assert.Null(Judge(Case(table, silo, heard: [1, 2])));
            table.End(silo, by: 1);
        }

        var next = Case(table, 5, heard: [1, 2]);
        Assert.Equal(EvictionDelayReason.TooManyEvicted, Judge(next));
        Assert.Null(Judge(next with { Now = next.Now.AddMinutes(5) }));
        table.Start(9);
        table.End(8, by: 8);
        Assert.Null(Judge(next with { Table = table.View }));
    }

    [Fact]
    public void Silence_grows_only_while_this_silo_runs_and_hears_the_voters()
    {
        Assert.Equal(Silent(3), Silent(2).After(30 * Second, 32 * Second, hasIntermediary: false, hearsVoters: true));
        Assert.Equal(Silent(2), Silent(2).After(Second, 32 * Second, hasIntermediary: false, hearsVoters: false));
        Assert.Equal(Silent(0), Silent(9).After(Second, TimeSpan.Zero, hasIntermediary: false, hearsVoters: true));
    }

    [Fact]
    public void A_silo_is_not_suspected_while_another_silo_can_reach_it()
    {
        Assert.Equal(Closed, Silent(0).After(Second, null, hasIntermediary: false, hearsVoters: true));
        Assert.Equal(default, Closed.After(Second, null, hasIntermediary: true, hearsVoters: true));
        Assert.False(default(SiloContact).After(Second, null, hasIntermediary: false, hearsVoters: true).WasClosed);
    }

    [Fact]
    public void A_joining_silo_evicts_only_after_most_voters_have_restarted()
    {
        var table = new SiloTable(5, 3);
        foreach (var silo in (int[])[1, 2])
        {
            Assert.False(IsRestarting(table.View));
            table[silo] = table[silo].Ended(1);
            table.Start(silo, SiloStatus.Joining);
        }

        Assert.True(IsRestarting(table.View));
    }

    [Fact]
    public void Every_eviction_is_judged_but_a_kill_on_request_the_end_of_a_predecessor_and_an_eviction_flag()
    {
        var (vote, row) = (new Suspicion("s1", 1), new SiloTable(1, 1)[1]);
        var dead = row with { Status = SiloRow.Dead, Suspicions = [vote] };
        Assert.True(IsJudged(row with { Suspicions = [vote] }, isPredecessor: true, isRequested: true));
        Assert.True(IsJudged(dead, isPredecessor: false, isRequested: false));
        Assert.True(IsJudged(dead with { Suspicions = [vote, vote] }, isPredecessor: false, isRequested: false));
        Assert.False(IsJudged(dead, isPredecessor: true, isRequested: false));
        Assert.False(IsJudged(dead, isPredecessor: false, isRequested: true));
        Assert.False(IsJudged(row with { FaultZone = -1 }, isPredecessor: false, isRequested: false));
    }

    private static SiloContact Silent(int seconds) => new(seconds * Second, IsOpen: true, WasClosed: false);

    private static EvictionFacts Case(SiloTable table, int target, int[] heard) =>
        new(table.View, table[target], Silent(15), [.. heard.Select(voter => table.View.Voters[voter])], 15 * Second)
        {
            Now = SiloTable.Now,
        };
}
