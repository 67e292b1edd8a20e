using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.BackedStateMachineTests;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>A rebuild fetches a payload that was written before <c>MaxBackedStateSize</c> was lowered.</summary>
public sealed class LargeFetchedPayloadTests
{
    private const string Large = "too large";
    private readonly FakeBacking _backing = new();
    private readonly MemoryStateStore _store = new();
    private readonly Others _others = new();

    [Fact]
    public async Task It_stays_in_the_engine_whatever_the_limit_is_later()
    {
        var (replica, _) = await RebuildAsync();
        Assert.Empty(_backing.Rows);
        Assert.Equal(Large, await replica.ReadAsync(1));
        replica.Stop();

        _others.AreAway = true;
        replica = new BackedReplica(_backing, _store, others: _others);
        await UntilAsync(() => !replica.IsFetching);
        Assert.Equal(Large, await replica.ReadAsync(1));
        Assert.Equal(Large, BackedReplica.Text((await replica.ExportAsync(null, 1000)).Page.Records[0].Record));
    }

    [Fact]
    public async Task It_is_dropped_with_the_next_write_and_an_open_export_still_gets_it()
    {
        var (replica, expected) = await RebuildAsync();
        _others.AreAway = true;
        await replica.WriteAsync(0, Expectation.Absent, "first");
        var first = await replica.ExportAsync(null, pageBytes: 1);

        await replica.WriteAsync(1, expected, "small");
        var second = await replica.ExportAsync(first, pageBytes: 1);
        Assert.Equal(Large, BackedReplica.Text(second.Page.Records[0].Record));
        await replica.ExportAsync(second, pageBytes: 0);
        await UntilAsync(() => !IsInEngine());
        Assert.Equal("small", await replica.ReadAsync(1));
    }

    [Fact]
    public async Task It_is_not_kept_where_its_state_is_written_during_the_fetch()
    {
        var expected = await LoseAsync();
        var (fetching, gate) = (new TaskCompletionSource(), new TaskCompletionSource());
        _others.Gate = () =>
        {
            fetching.TrySetResult();
            return gate.Task;
        };
        var replica = new BackedReplica(_backing, _store, others: _others, largest: 5);
        await fetching.Task;
        await replica.WriteAsync(1, expected, "small");
        gate.SetResult();
        await UntilAsync(() => !replica.IsFetching);
        Assert.False(IsInEngine());
    }

    private bool IsInEngine() =>
        _store
            .OpenView(1)
            .Scan(default, default)
            .Any(row => row.Value.AsSpan().IndexOf(System.Text.Encoding.UTF8.GetBytes(Large)) >= 0);

    // The storage is exchanged for an empty one with a lower limit.
    private async Task<Expectation> LoseAsync()
    {
        var replica = new BackedReplica(_backing, _store, others: _others);
        await UntilAsync(() => replica.IsWhole);
        var written = await replica.WriteAsync(1, Expectation.Absent, Large);
        _others.Add(1, written, Large);
        replica.Stop();
        _backing.Rows.Clear();
        _backing.MaxPayload = 5;
        return Expectation.Exactly(written.Record!.Value.Version);
    }

    private async Task<(BackedReplica Replica, Expectation Expected)> RebuildAsync()
    {
        var expected = await LoseAsync();
        var replica = new BackedReplica(_backing, _store, others: _others, largest: 5);
        await UntilAsync(() => (!replica.IsFetching && replica.IsWhole) || replica.Refusal is not null);
        Assert.Null(replica.Refusal);
        return (replica, expected);
    }
}
