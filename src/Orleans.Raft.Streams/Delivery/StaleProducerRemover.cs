using Microsoft.Extensions.Logging;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Removes the registrations of agents for the streams that they have forgotten (docs/safety/events.md#forgotten-streams).</summary>
/// <remarks>
/// An agent registers with the grain that keeps a stream's subscriptions, to be told of new ones. When it forgets the
/// stream, Orleans leaves that registration, and so a state, for good. This class removes it in the background. If the stream
/// has a new event meanwhile, the agent registers again, and a removal that came after that would hide new subscribers
/// from it. So the registration cancels a removal that is waiting, and waits for one that is under way.
/// </remarks>
internal sealed partial class StaleProducerRemover(
    IStreamPubSub pubSub,
    string provider,
    TimeProvider time,
    ILogger logger
)
{
    private const int MaxCalls = 16;
    private const int MaxAttempts = 10;

    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();

    // With the attempts so far. No larger than the agents' own tables of streams were.
    private readonly Dictionary<(GrainId Agent, StreamId Stream), int> _waiting = [];
    private readonly Queue<(GrainId Agent, StreamId Stream)> _order = new();
    private readonly Dictionary<(GrainId Agent, StreamId Stream), TaskCompletionSource> _running = [];
    private int _workers;
    private bool _isStopped;

    /// <summary>An agent has forgotten a stream.</summary>
    public void Add(GrainId agent, StreamId stream)
    {
        lock (_lock)
        {
            if (_waiting.TryAdd((agent, stream), 0))
            {
                _order.Enqueue((agent, stream));
            }

            if (_workers < MaxCalls)
            {
                _workers++;
                using var flow = ExecutionContext.IsFlowSuppressed()
                    ? (AsyncFlowControl?)null
                    : ExecutionContext.SuppressFlow();
                Task.Run(WorkAsync).Ignore();
            }
        }
    }

    /// <summary>Ends when the agent may register for the stream.</summary>
    public Task KeepAsync(GrainId agent, StreamId stream)
    {
        lock (_lock)
        {
            _waiting.Remove((agent, stream));
            return _running.GetValueOrDefault((agent, stream))?.Task ?? Task.CompletedTask;
        }
    }

    /// <summary>The silo has stopped.</summary>
    public void Stop()
    {
        lock (_lock)
        {
            _isStopped = true;
        }
    }

    private async Task WorkAsync()
    {
        while (Take() is { } key)
        {
            Exception? error = null;
            try
            {
                await pubSub.UnregisterProducer(new QualifiedStreamId(provider, key.Stream), key.Agent);
            }
            catch (Exception exception)
            {
                // The storage of subscriptions may throw anything.
                error = exception;
            }

            if (!Finish(key, error))
            {
                await Task.Delay(Pause, time);
            }
        }
    }

    private (GrainId Agent, StreamId Stream)? Take()
    {
        lock (_lock)
        {
            while (!_isStopped && _order.TryDequeue(out var key))
            {
                if (
                    _waiting.ContainsKey(key)
                    && _running.TryAdd(key, new(TaskCreationOptions.RunContinuationsAsynchronously))
                )
                {
                    return key;
                }
            }

            _workers--;
            return null;
        }
    }

    private bool Finish((GrainId Agent, StreamId Stream) key, Exception? error)
    {
        lock (_lock)
        {
            _running.Remove(key, out var running);
            running!.SetResult();
            if (!_waiting.Remove(key, out var attempts) || error is null)
            {
                return true;
            }

            if (attempts + 1 < MaxAttempts)
            {
                _waiting[key] = attempts + 1;
                _order.Enqueue(key);
            }
            else
            {
                LogLeft(error, provider, key.Stream);
            }

            return false;
        }
    }

    [LoggerMessage(
        4,
        LogLevel.Warning,
        "The stream provider '{Name}' could not remove its registration for the silent stream {Stream}. The stream's state "
            + "stays in the storage of subscriptions until the stream is used again"
    )]
    private partial void LogLeft(Exception exception, string name, StreamId stream);
}
