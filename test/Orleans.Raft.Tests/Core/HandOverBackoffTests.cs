using Orleans.Raft.Core;
using Xunit;

namespace Orleans.Raft.Tests.Core;

public sealed class HandOverBackoffTests
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Least = TimeSpan.FromMilliseconds(500);

    private readonly HandOverBackoff _backoff = new(Least);
    private TimeSpan _now = TimeSpan.FromHours(1);

    [Fact]
    public void A_leader_whose_disk_hangs_for_the_first_time_hands_over_at_once()
    {
        Assert.False(_backoff.IsOver(Least - Tick, _now));
        Assert.True(_backoff.IsOver(Least, _now));
    }

    // The oldest write is the one that the disk is at, or, under load, one that came just after it was begun.
    [Theory]
    [InlineData(0)]
    [InlineData(600)]
    public void Where_each_write_takes_600_ms_on_every_silo_leadership_comes_to_rest(int leastAge)
    {
        HandOverBackoff[] silos = [new(Least), new(Least), new(Least)];
        var (leader, handOvers) = (0, 0);
        for (var end = _now + TimeSpan.FromMinutes(10); _now < end; _now += Tick)
        {
            for (var silo = 0; silo < silos.Length; silo++)
            {
                var age = leastAge + ((_now.TotalMilliseconds + (200 * silo)) % 600);
                if (silos[silo].IsOver(TimeSpan.FromMilliseconds(age), _now) && silo == leader)
                {
                    silos[silo].HandedOver(_now);
                    leader = (leader + 1) % silos.Length;
                    handOvers++;
                }
            }
        }

        Assert.InRange(handOvers, 3, 6);
    }

    [Fact]
    public void A_hand_over_that_comes_to_nothing_is_tried_again_later_and_later()
    {
        var tries = new List<double>();
        for (var age = TimeSpan.Zero; age < TimeSpan.FromSeconds(20); age += Tick)
        {
            if (_backoff.IsOver(age, _now + age))
            {
                _backoff.HandedOver(_now + age);
                tries.Add(age.TotalSeconds);
            }
        }

        Assert.Equal([0.5, 1.5, 3.5, 7.5, 15.5], tries);
    }

    [Fact]
    public void A_leader_that_finds_nobody_to_hand_over_to_looks_again_soon_however_long_that_lasts()
    {
        var tries = 0;
        for (var age = TimeSpan.Zero; age < TimeSpan.FromSeconds(31); age += Tick)
        {
            if (_backoff.IsOver(age, _now + age))
            {
                _backoff.Postpone(_now + age);
                tries++;
            }
        }

        Assert.Equal(61, tries);
    }

    [Fact]
    public void After_a_healthy_while_a_disk_that_hangs_does_so_for_the_first_time_again()
    {
        Assert.True(_backoff.IsOver(Least, _now));
        _backoff.HandedOver(_now);
        _now += TimeSpan.FromSeconds(10);
        Assert.False(_backoff.IsOver(Least, _now));
        _now += TimeSpan.FromSeconds(65);
        Assert.True(_backoff.IsOver(Least, _now));
    }
}
