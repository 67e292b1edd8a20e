using System.Diagnostics;
using System.Security.Cryptography;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>
/// One silo's share of a load. In a closed loop, each caller waits for its call before it makes the next one. In an
/// open loop, calls start at fixed times, and latency counts from those times, so a stall delays every call that was
/// due during it.
/// </summary>
internal sealed class SiloLoad
{
    private const int MostAttempts = 20;

    // Keeps a store that never rejects calls from exhausting the machine's memory.
    private const int MostPending = 100_000;

    private readonly Lock _gate = new();
    private readonly Order _order;
    private readonly Func<long, Task> _call;
    private readonly HashSet<long> _inUse = [];
    private Tally _tally = new();
    private long _started;
    private volatile bool _isEnding;

    public SiloLoad(Order order, IServiceProvider silo)
    {
        (_order, _call) = (order, StateCalls.For(order, silo));
        Completion = order.Arrivals is { } arrivals
            ? Task.Factory.StartNew(() => OfferAsync(arrivals), TaskCreationOptions.LongRunning).Unwrap()
            : Task.WhenAll(
                Enumerable
                    .Range(0, order.Callers)
                    .Where(caller => caller % order.Shares == order.Share)
                    .Select(caller => Task.Run(() => LoopAsync(caller)))
            );
    }

    /// <summary>Completes when the last call has ended.</summary>
    public Task Completion { get; }

    /// <summary>Starts no further calls.</summary>
    public void End() => _isEnding = true;

    /// <summary>The calls that have ended since the last time.</summary>
    public Tally Take()
    {
        lock (_gate)
        {
            (var taken, _tally) = (_tally, new Tally());
            return taken;
        }
    }

    private async Task LoopAsync(int caller)
    {
        var random = RandomOf(caller);
        long own = caller;
        while (!_isEnding && NextNumber() is var number && !(number >= _order.Calls))
        {
            // As in one process, each caller of grains goes through its own share of them.
            var key = _order is { Operation: Operation.GrainWrite or Operation.GrainRead, Calls: null }
                ? own
                : KeyOf(number, random);
            own = own + _order.Callers < _order.Keys ? own + _order.Callers : caller;
            var attempts = _order.Calls is null ? 1 : MostAttempts;
            while (!await TryCallAsync(key, Stopwatch.GetTimestamp()) && --attempts > 0)
            {
                using var pause = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
                await pause.WaitForNextTickAsync();
            }
        }
    }

    // The schedule runs on a thread of its own, so that a busy thread pool does not slow down the arrivals.
    private Task OfferAsync(double arrivals)
    {
        var (random, began, pending) = (RandomOf(_order.Share), Stopwatch.GetTimestamp(), 1);
        var drained = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var never = new ManualResetEventSlim(initialState: false, spinCount: 0);
        while (!_isEnding)
        {
            var number = NextNumber();
            var due = began + (long)(number / arrivals * Stopwatch.Frequency);
            while (Stopwatch.GetTimestamp() < due && !_isEnding)
            {
                never.Wait(millisecondsTimeout: 1);
            }

            if (_isEnding)
            {
                break;
            }

            if (Volatile.Read(ref pending) > MostPending)
            {
                lock (_gate)
                {
                    _tally.Unsent++;
                }

                continue;
            }

            var key = KeyOf(number, random);
            Interlocked.Increment(ref pending);
            _ = Task.Run(async () =>
            {
                await TryCallAsync(key, due);
                Leave();
            });
        }

        Leave();
        return drained.Task;

        void Leave()
        {
            if (Interlocked.Decrement(ref pending) == 0)
            {
                drained.SetResult();
            }
        }
    }

    // The calls of all silos are numbered together, and each silo makes every n-th.
    private long NextNumber() => ((Interlocked.Increment(ref _started) - 1) * _order.Shares) + _order.Share;

    private long KeyOf(long number, Random random) =>
        _order.FirstKey
        + (
            _order.Operation is Operation.Insert or Operation.GrainWrite ? number
            : _order is { Operation: Operation.Rewrite, Calls: not null } ? ScatteredKey(number)
            : _order.IsSkewed || _order.Operation is Operation.Rewrite ? TakeOwnKey(random)
            : random.NextInt64(_order.Keys)
        );

    // The keys of this share, each once. The factor is a prime that is larger than any number of keys.
    private long ScatteredKey(long number)
    {
        var own = (_order.Keys - _order.Share + _order.Shares - 1) / _order.Shares;
        return (number / _order.Shares * 2_654_435_761 % own * _order.Shares) + _order.Share;
    }

    private long TakeOwnKey(Random random)
    {
        while (true)
        {
            var key = _order.IsSkewed ? Zipf.Next(random, _order.Keys) : random.NextInt64(_order.Keys);
            lock (_gate)
            {
                if (key % _order.Shares == _order.Share && _inUse.Add(key))
                {
                    return key;
                }
            }
        }
    }

    // Neighboring seeds would give related sequences, so they are hashed.
    private Random RandomOf(int caller) =>
        new(BitConverter.ToInt32(SHA256.HashData(BitConverter.GetBytes(((long)_order.Seed << 32) + caller))));

    private async Task<bool> TryCallAsync(long key, long began)
    {
        var call = _call(key);
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var error = call.IsCanceled ? new TaskCanceledException(call) : call.Exception?.InnerException;
        var milliseconds = Stopwatch.GetElapsedTime(began).TotalMilliseconds;
        lock (_gate)
        {
            _tally.Add(milliseconds, error);
            _inUse.Remove(key - _order.FirstKey);
        }

        return error is null or InconsistentStateException;
    }
}
