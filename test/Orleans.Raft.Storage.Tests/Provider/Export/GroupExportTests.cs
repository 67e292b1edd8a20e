using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>The export of a group whose first page is slow. The test stands for the group.</summary>
public sealed class GroupExportTests : IReplicaReads
{
    private readonly TaskCompletionSource<ReplicaAnswer> _first = new();
    private readonly TaskCompletionSource<(byte[] Query, ReplicaId Replica)> _next = new();

    public RaftGroupId Id { get; } = new("raft", 0);

    [Fact]
    public async Task The_view_of_a_first_page_that_comes_after_the_cancellation_is_closed()
    {
        using var stop = new CancellationTokenSource();
        await using (
            var export = GroupExport.ReadAsync(this, StateRange.All, pageBytes: 1000, stop.Token).GetAsyncEnumerator()
        )
        {
            var reading = export.MoveNextAsync().AsTask();
            await stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading);
        }

        var (view, by) = (Guid.NewGuid(), new ReplicaId(2));
        _first.SetResult(new ReplicaAnswer(by, new ExportPage(view, 1, default, new([], IsLast: false)).Encode()));
        var (query, replica) = await _next.Task.WaitAsync(Until.Limit);
        Assert.Equal(GrainQuery.Export(view, default, 0).Encode(), query);
        Assert.Equal(by, replica);
    }

    [Fact]
    public async Task An_export_has_asked_for_its_second_page_before_its_consumer_can_pause()
    {
        var page = new ExportPage(Guid.NewGuid(), 1, new byte[] { 7 }, new([], IsLast: false));
        _first.SetResult(new ReplicaAnswer(new ReplicaId(2), page.Encode()));
        await using var export = GroupExport
            .ReadAsync(this, StateRange.All, 1000, default)
            .OneAheadAsync()
            .GetAsyncEnumerator();
        Assert.True(await export.MoveNextAsync());
        Assert.True(_next.Task.IsCompleted);
        Assert.Equal(GrainQuery.Export(page.View, page.Next, 1000).Encode(), (await _next.Task).Query);
    }

    Task<ReplicaAnswer> IReplicaReads.ReadOnAsync(
        ReadOnlyMemory<byte> query,
        ReplicaId replica,
        CancellationToken cancellationToken
    )
    {
        if (!replica.IsNone)
        {
            _next.TrySetResult((query.ToArray(), replica));
        }

        return _first.Task.WaitAsync(cancellationToken);
    }
}
