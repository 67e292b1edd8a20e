using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Rows;

/// <summary>The reader with the format of rows. The test stands for a group that answers only the first query.</summary>
public sealed class ViewReaderTests : IReplicaReads
{
    private static readonly ReplicaId Replica = new(2);

    private readonly Guid _view = Guid.NewGuid();
    private readonly TaskCompletionSource<ReplicaAnswer> _first = new();
    private readonly TaskCompletionSource<ReplicaId> _closedOn = new();
    private int _queries;

    public RaftGroupId Id { get; } = new("rows", 0);

    [Fact]
    public async Task The_view_of_a_first_page_that_comes_after_the_cancellation_is_closed()
    {
        using var stop = new CancellationTokenSource();
        var reading = ReadAsync(stop.Token);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading);
        Answer(_view);
        Assert.Equal(Replica, await _closedOn.Task.WaitAsync(TimeSpan.FromMinutes(1)));
    }

    [Fact]
    public async Task A_failed_later_page_throws_unavailable_and_closes_the_view()
    {
        Answer(_view);
        await Assert.ThrowsAsync<RaftUnavailableException>(() => ReadAsync(default));
        Assert.True(_closedOn.Task.IsCompleted);
    }

    [Fact]
    public async Task A_first_page_that_fails_keeps_its_error()
    {
        _first.SetException(new RaftBusyException("It is busy."));
        await Assert.ThrowsAsync<RaftBusyException>(() => ReadAsync(default));
        Assert.Equal(1, _queries);
    }

    [Fact]
    public async Task Rows_that_fit_one_page_cost_one_query()
    {
        Answer(Guid.Empty);
        Assert.Single(await ReadAsync(default));
        Assert.Equal(1, _queries);
    }

    Task<ReplicaAnswer> IReplicaReads.ReadOnAsync(
        ReadOnlyMemory<byte> query,
        ReplicaId replica,
        CancellationToken cancellationToken
    )
    {
        if (query.Span.SequenceEqual(new RowQuery([], RowRangeReader.PageBytes, View: _view).Encode()))
        {
            _closedOn.SetResult(replica);
        }

        return ++_queries == 1 ? _first.Task.WaitAsync(cancellationToken) : throw new RaftException("It has stopped.");
    }

    private Task<List<Row>> ReadAsync(CancellationToken cancellationToken) =>
        RowRangeReader.ReadAsync(this, [KeyRange.All], cancellationToken);

    private void Answer(Guid view) =>
        _first.SetResult(
            new(Replica, new RowAnswer(RowResult.Done, [new Row(new byte[] { 1 }, default)], view).Encode())
        );
}
