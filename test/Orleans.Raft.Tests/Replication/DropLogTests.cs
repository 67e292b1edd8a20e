using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class DropLogTests
{
    private readonly ManualClock _clock = new();
    private readonly DropLog _log;

    public DropLogTests() => _log = new DropLog(_clock);

    [Fact]
    public void What_is_dropped_all_the_time_for_one_reason_is_said_at_once_and_then_once_in_half_a_minute()
    {
        var said = new List<int>();
        for (var second = 0; second < 100; second++)
        {
            for (var drop = 0; drop < 50; drop++)
            {
                if (_log.IsDue("s2", DropReason.OtherLife))
                {
                    said.Add(second);
                }
            }

            _clock.Advance(milliseconds: 1000);
        }

        Assert.Equal([0, 30, 60, 90], said);
    }

    [Fact]
    public void Another_reason_and_another_peer_are_said_at_once_whatever_was_said_before()
    {
        Assert.True(_log.IsDue("s2", DropReason.OtherLife));
        Assert.True(_log.IsDue("s2", DropReason.Malformed));
        Assert.True(_log.IsDue("s3", DropReason.OtherLife));
        Assert.False(_log.IsDue("s2", DropReason.OtherLife));
    }
}
