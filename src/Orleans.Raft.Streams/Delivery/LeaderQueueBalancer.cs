using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// Gives a silo the queues whose groups it leads, since a leader has each entry first. For a moment two silos may read one
/// queue, which can only cause duplicates.
/// </summary>
internal sealed partial class LeaderQueueBalancer(StreamQueues provider, ILogger<LeaderQueueBalancer> logger)
    : IStreamQueueBalancer,
        IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    // A new agent has to look up the subscribers of all its streams again, so a queue stays through a short election.
    private static readonly TimeSpan ElectionLimit = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Dictionary<int, long> _lastLed = [];
    private volatile QueueId[] _mine = [];
    private volatile IStreamQueueBalanceListener? _listener;
    private Task _running = Task.CompletedTask;

    /// <inheritdoc/>
    public Task Initialize(IStreamQueueMapper queueMapper)
    {
        _running = Task.Run(() =>
            RoundLoop.RunAsync(
                Interval,
                provider.Time,
                FollowAsync,
                exception => LogFailed(exception, provider.Name),
                _stopping.Token
            )
        );
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public async Task Shutdown()
    {
        await _stopping.CancelAsync();
        await _running;
    }

    /// <inheritdoc/>
    public IEnumerable<QueueId> GetMyQueues() => _mine;

    /// <inheritdoc/>
    public bool SubscribeToQueueDistributionChangeEvents(IStreamQueueBalanceListener observer) =>
        Interlocked.CompareExchange(ref _listener, observer, null) is null;

    /// <inheritdoc/>
    public bool UnSubscribeFromQueueDistributionChangeEvents(IStreamQueueBalanceListener observer) =>
        Interlocked.CompareExchange(ref _listener, null, observer) == observer;

    /// <inheritdoc/>
    public void Dispose() => _stopping.Dispose();

    private async Task FollowAsync(CancellationToken cancellationToken)
    {
        try
        {
            var queues = await provider.FindAsync(cancellationToken);
            QueueId[] mine = [.. queues.Where(IsMine).Select(queue => provider.IdOf(queue.Id.Index))];
            if (!mine.AsSpan().SequenceEqual(_mine))
            {
                _mine = mine;

                // Not awaited: an agent that stops waits for its deliveries.
                _listener?.QueueDistributionChangeNotification().Ignore();
            }
        }
        catch (RaftUnavailableException exception)
        {
            LogWaiting(exception, provider.Name);
        }
    }

    private bool IsMine(StreamQueue queue)
    {
        if (queue.IsLedHere)
        {
            _lastLed[queue.Id.Index] = provider.Time.GetTimestamp();
        }
        else if (
            _lastLed.TryGetValue(queue.Id.Index, out var last)
            && (queue.Replica is not { Leader.IsNone: true } || provider.Time.GetElapsedTime(last) > ElectionLimit)
        )
        {
            _lastLed.Remove(queue.Id.Index);
        }

        return _lastLed.ContainsKey(queue.Id.Index);
    }

    [LoggerMessage(1, LogLevel.Information, "The queues of the stream provider '{Name}' are not there yet")]
    private partial void LogWaiting(Exception exception, string name);

    [LoggerMessage(
        2,
        LogLevel.Error,
        "The queues of the stream provider '{Name}' could not be assigned; this is retried"
    )]
    private partial void LogFailed(Exception exception, string name);
}
