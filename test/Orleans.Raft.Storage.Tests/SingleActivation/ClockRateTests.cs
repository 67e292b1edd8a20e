using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.SingleActivation;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>The holder of a lease has a clock that chrony slows down all it can, and the other silo one that it speeds up.</summary>
public sealed class ClockRateTests
{
    private const double Slow = 1 - (1 / 12.0);
    private const double Fast = 1 + (1 / 12.0);

    public static TheoryData<int> Leases => [600, 2_500, 5_000, 60_000];

    [Theory]
    [MemberData(nameof(Leases))]
    public void A_lease_is_over_before_the_wait_for_it_even_if_one_silo_is_of_release_0_1_0(int milliseconds)
    {
        var lease = TimeSpan.FromMilliseconds(milliseconds);
        var (mark, earlierMark) = (LeaseRecord.Of(lease).DeclaredDead, new LeaseRecord(-milliseconds));
        var earlierWait = TimeSpan.FromMilliseconds(-mark.Value * 1.05) + LeaseRecord.Resolution;
        Assert.All(new[] { mark.Hold, earlierMark.Hold, earlierWait }, wait =>
        {
            Assert.True((wait - LeaseRecord.Resolution) / Fast > lease / Slow, $"{wait} is too short");
            Assert.True(wait < (lease * 1.21) + LeaseRecord.Resolution, $"{wait} is longer than needed");
        });
    }

    [Fact]
    public void A_leaders_lease_for_reads_is_over_before_a_follower_may_vote_again()
    {
        var node = RaftSettings.Node(new RaftOptions(), RaftReadMode.Lease, RaftOptions.DefaultLaneWindowBytes);
        var lease = node.VotePromise * ((100 - node.ClockDriftPercent) / 100.0);
        Assert.InRange(lease / Slow, node.VotePromise / 2, node.VotePromise / Fast);
    }
}
