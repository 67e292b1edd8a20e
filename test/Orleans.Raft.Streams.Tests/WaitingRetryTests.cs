using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Hosting;
using Orleans.Raft.Storage.Streams;
using Xunit;

namespace Orleans.Raft.Streams.Tests;

/// <summary>The failing deliveries of a real queue, while all turns to retry are taken.</summary>
public sealed class WaitingRetryTests : IAsyncLifetime
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);

    private readonly StreamSilo _silo = new()
    {
        Providers = static silo => silo.AddRaftStreams(StreamSilo.Events, static options => options.Groups = 1),
    };

    [Fact]
    public async Task A_skip_an_unsubscribe_a_later_event_and_a_stop_do_not_wait_for_a_turn()
    {
        await _silo.PublishAsync("stuck", ["0"]);
        var (provider, stream) = (_silo.Queues(StreamSilo.Events), _silo.Stream("stuck").StreamId);
        var queue = provider.Found[0];
        await Until.TrueAsync(() => queue.Local.ReadHead().Entries > 0, () => "No entry.");
        var (failures, number) = (
            new FailingDeliveries(provider, queue, NullLogger.Instance),
            queue.Local.ReadHead().First
        );
        using var stopping = new CancellationTokenSource();
        var all = Enumerable
            .Range(0, RetryLimiter.Count + 4)
            .Select(_ => new DeliveryFailure(new(number, 0, Guid.NewGuid()), stream, GrainId.Create("a", "b"), 0))
            .ToArray();
        Array.ForEach(all, failures.Confirm);
        var retries = Array.ConvertAll(all[1..], one => TakeTurnAsync(one, number));
        Assert.Equal(RetryLimiter.Count, retries.Count(static one => one.IsCompleted));

        // With SkipFailedEvents, the agent moves on while the failure is still noted.
        Assert.Null(await TakeTurnAsync(all[0], number + 1));

        Assert.True(await queue.SkipAsync(all[^1], null, CancellationToken.None));
        await Until.TrueAsync(() => queue.Local.ReadSkips(number).Contains(all[^1].Id), () => "No skip.");
        Assert.Equal(all.Length - 1, FailureList.Decode(failures.TakeChange(new DeliveryProgress(queue.Local))).Total);
        Assert.Null(await retries[^1]);

        failures.Remove(stream, all[^2].Id.Subscription);
        Assert.Null(await retries[^2]);

        await stopping.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => retries[^3]);

        Task<RetryLimiter?> TakeTurnAsync(DeliveryFailure failure, long from) =>
            failures.TakeTurnAsync(stream, failure.Id.Subscription, from, stopping.Token).AsTask().WaitAsync(Limit);
    }

    public Task InitializeAsync() => _silo.InitializeAsync();

    public Task DisposeAsync() => _silo.DisposeAsync();
}
