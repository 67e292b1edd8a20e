using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Windows open further only on links that are really long.</summary>
public sealed class DistanceTests
{
    private readonly ChannelFlowControl _flow;
    private TimeSpan _now;

    public DistanceTests()
    {
        var settings = Channels.Settings(Channels.There, "s2");
        _flow = new ChannelFlowControl(settings, new ChannelDeadline(settings.Deadline));
    }

    [Fact]
    public void A_near_silo_that_answers_late_while_it_is_busy_stays_near()
    {
        Assert.Equal(0, _flow.NetworkDelay.Places);
        Answer(milliseconds: 0.2, times: 1);
        Answer(milliseconds: 20, times: 25);
        Assert.Equal(0, _flow.NetworkDelay.Places);
    }

    [Fact]
    public void A_link_that_has_become_long_is_noticed_and_one_quick_answer_makes_it_near_again()
    {
        Answer(milliseconds: 0.2, times: 1);
        Answer(milliseconds: 2, times: 60);
        Assert.Equal(4, _flow.NetworkDelay.Places);

        _flow.OnAnswer(_now, _now + TimeSpan.FromMilliseconds(0.3), bytes: 100, isAlone: false);
        Assert.Equal(0, _flow.NetworkDelay.Places);
    }

    [Fact]
    public void The_further_places_are_bounded_and_a_burst_cannot_take_them()
    {
        var far = new NetworkDelay(TimeSpan.FromMilliseconds(70));
        Assert.False(far.Admits(beyond: 0, TimeSpan.FromMilliseconds(9)));
        Assert.True(far.Admits(NetworkDelay.MostPlaces - 1, TimeSpan.FromMilliseconds(10)));
        Assert.False(far.Admits(NetworkDelay.MostPlaces, TimeSpan.FromSeconds(1)));
    }

    private void Answer(double milliseconds, int times)
    {
        for (; times > 0; times--, _now += TimeSpan.FromSeconds(1))
        {
            _flow.OnAnswer(_now, _now + TimeSpan.FromMilliseconds(milliseconds), bytes: 0, isAlone: true);
        }
    }
}
