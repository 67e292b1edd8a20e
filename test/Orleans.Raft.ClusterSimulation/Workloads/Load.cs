namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Runs callers, and sets their pace. Calls are the expensive part of a run, so they are sparse most of the time, and
/// come in a rush when something happens.
/// </summary>
internal sealed class Load(SimCluster cluster)
{
    // Bounds the cost of a run whose splits have very many steps.
    private const int MostRushedCalls = 3000;

    private readonly World _world = cluster.World;
    private readonly List<Task> _callers = [];
    private TaskCompletionSource _rush = new();
    private TaskCompletionSource _step = new();
    private TimeSpan _rushEnd;
    private TimeSpan _lullEnd;
    private int _rushedCalls;
    private bool _isStopped;

    /// <summary>Completes at the next step of a split or a backup.</summary>
    public Task NextStep => _step.Task;

    /// <summary>About what a write takes.</summary>
    public TimeSpan CallTime => Millis(1) + (4 * (cluster.Mix.NetworkLatency + cluster.Mix.DiskLatency));

    /// <summary>Adds a caller that makes one call after another.</summary>
    public void Add(Func<Task> call) =>
        _callers.Add(
            _world.WatchAsync(async () =>
            {
                while (!_isStopped)
                {
                    await (_world.Now < _lullEnd ? _world.WaitAsync(_lullEnd - _world.Now) : Task.CompletedTask);
                    await call();
                    await (
                        _world.Now < _rushEnd && _rushedCalls++ < MostRushedCalls
                            ? _world.WaitAsync(CallTime * _world.Random.NextDouble() / 4)
                            : Task.WhenAny(
                                _rush.Task,
                                _world.WaitAsync(2 * _world.Random.NextDouble() * cluster.Mix.CallPause)
                            )
                    );
                }
            })
        );

    public void Rush()
    {
        _rushEnd = _world.Now + (5 * CallTime);
        Interlocked.Exchange(ref _rush, new()).SetResult();
    }

    /// <summary>Keeps the callers from beginning calls for a while. May be called in any process.</summary>
    public void Lull() => _lullEnd = _world.Now + Seconds(10);

    /// <summary>A split or a backup takes a step. May be called in any process.</summary>
    public void OnStep() => _world.Outside.After(TimeSpan.Zero, () =>
        {
            Rush();
            Interlocked.Exchange(ref _step, new()).SetResult();
        });

    /// <summary>The token for a call, which may be canceled at any point of it. Call this in the silo.</summary>
    public CancellationToken NextToken()
    {
        if (_isStopped || !cluster.Mix.Has(Fault.CancelledCalls) || !_world.Random.Percent(20))
        {
            return default;
        }

        _world.Count($"fault: {Fault.CancelledCalls}");
        var source = new CancellationTokenSource();
        _world.Running.After(_world.Random.Between(Millis(0.01), 8 * CallTime), source.Cancel);
        return _world.Random.Percent(15) ? new CancellationToken(canceled: true) : source.Token;
    }

    public Task StopAsync()
    {
        _isStopped = true;
        Rush();
        return _world.UntilAsync("a call does not end", Seconds(300), () =>
            _callers.TrueForAll(static one => one.IsCompleted) ? null : "its caller still waits"
        );
    }
}
