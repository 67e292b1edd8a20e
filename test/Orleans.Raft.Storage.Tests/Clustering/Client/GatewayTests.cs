using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class GatewayTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly SiloTable _table = new(3, 3);
    private readonly GatewayHistory _history;

    public GatewayTests() => (_history = new(_time)).Follow(_table.View);

    [Fact]
    public void A_client_avoids_a_stopping_gateway_until_its_silo_has_restarted()
    {
        Refresh(after: 20);
        Assert.Equal(60, _history.Avoidance.TotalSeconds);
        _table[1] = _table[1] with { Status = (int)SiloStatus.ShuttingDown };
        Assert.Equal("127.0.0.1:30000@0", Assert.Single(GatewayHistory.Stopping(_table.View)).ToParsableString());
        Assert.Empty(Refresh(after: 1));
        _table.End(1, by: 1);
        Refresh(after: 1);
        _table.Start(1);
        Refresh(after: 3);

        // What s1 has announced is older, and what the next silo announces stays younger.
        Assert.Equal(3, _history.Avoidance.TotalSeconds);
        Refresh(after: 20);
        Assert.Equal(23, _history.Avoidance.TotalSeconds);
    }

    [Fact]
    public void Calls_fail_through_an_evicted_gateway_but_not_through_a_stopped_or_restarted_one()
    {
        _table.End(2, by: 2);
        _table.End(3, by: 1);
        Assert.Equal(["127.0.0.3:30000@0"], Refresh(after: 1));
        Assert.Equal(["127.0.0.3:30000@0"], Refresh(after: 1));
        _table.Start(3);
        Assert.Empty(Refresh(after: 1));
    }

    [Fact]
    public void A_client_leaves_a_marked_silo_before_its_lease_is_over()
    {
        _table[3] = _table[3] with { FaultZone = -5001 };
        Assert.Equal([_table[1], _table[2]], GatewayHistory.Listed(_table.View));
        Assert.Single(Refresh(after: 1));
    }

    [Fact]
    public void A_client_skips_the_table_of_a_lagging_voter_but_follows_a_restored_one()
    {
        var (older, newer) = (_table.View with { VersionETag = 7 }, _table.View with { VersionETag = 8 });
        Assert.Same(newer, _history.Newest(newer));
        Assert.Same(newer, _history.Newest(older));
        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Same(older, _history.Newest(older));
    }

    private List<string> Refresh(int after)
    {
        _time.Advance(TimeSpan.FromSeconds(after));
        return _history.Follow(_table.View).ConvertAll(static gateway => gateway.ToParsableString());
    }
}
