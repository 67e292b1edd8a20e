using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>How long a transfer waits for a receiver that is slow, or gone. In election timeouts.</summary>
public sealed class PartRetryPolicyTests
{
    private const int ElectionTicks = 20;

    private readonly PartRetryPolicy _policy = new(ElectionTicks, startTick: 0);

    [Theory]
    [InlineData(false, 100, 120)]
    [InlineData(true, 300, 500)]
    public void A_part_that_is_never_stored_is_given_up(bool isReceiverStoring, int least, int most)
    {
        var tick = 0L;
        for (; !_policy.IsDue(tick) || !_policy.IsExhausted; tick++)
        {
            if (_policy.IsDue(tick))
            {
                _policy.Sent(tick);
                if (isReceiverStoring)
                {
                    _policy.StillStoring(tick);
                }
            }
        }

        Assert.InRange(tick / ElectionTicks, least, most);
    }

    [Fact]
    public void A_silo_that_does_not_answer_on_its_channel_is_given_up_soon()
    {
        var tick = 0L;
        for (; !_policy.IsDue(tick) || !_policy.IsExhausted; tick++)
        {
            if (_policy.IsDue(tick))
            {
                _policy.Refused(tick, isAttempt: true);
            }
        }

        Assert.Equal(10, tick / ElectionTicks);
    }

    [Fact]
    public void The_next_part_is_waited_for_from_the_start_twice_as_long_as_the_last_one_took()
    {
        _policy.Sent(0);
        _policy.Stored(5 * ElectionTicks);
        _policy.Sent(5 * ElectionTicks);
        Assert.False(_policy.IsDue((15 * ElectionTicks) - 1));
        Assert.True(_policy.IsDue(15 * ElectionTicks));
    }
}
