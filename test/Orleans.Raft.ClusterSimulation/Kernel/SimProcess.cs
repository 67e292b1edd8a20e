namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// A process of the operating system, with a clock of its own. Killing it discards its events, so its code never runs
/// again. Pausing it holds them back.
/// </summary>
internal sealed class SimProcess : Platform
{
    private readonly World _world;
    private readonly LinkedList<Action> _onKilled = [];
    private List<Action>? _held;
    private (TimeSpan Began, TimeSpan Ended) _pause;

    public SimProcess(World world, string name, double clockRate = 1)
    {
        (_world, Name) = (world, name);
        Clock = new SimClock(world, this, clockRate);
        Id = NewNumber() | 1;
    }

    public string Name { get; }

    public SimClock Clock { get; }

    public bool IsAlive { get; private set; } = true;

    public bool IsPaused => _held is not null;

    public override TimeProvider Time => Clock;

    public override Random Random => _world.Random;

    public override long MemoryBytes => 8L << 30;

    public override int HintsPerSample => 1;

    public override int Limit(int constant) => constant / _world.LimitDivisor;

    public override ProcessPause LastPause => new(_pause.Ended - _pause.Began, _world.Now - _pause.Ended);

    public bool HasBusyProcessors { get; set; }

    /// <summary>Its threads wait for each other, on cores that are idle in between.</summary>
    public bool HasBursts { get; set; }

    public override bool LacksProcessors => HasBusyProcessors || HasBursts;

    public override bool IsMachineBusy => HasBusyProcessors;

    public override bool HasIdleCores => HasBursts;

    public override bool HasSpareProcessor =>
        !HasBusyProcessors && ProcessorMeter.HasSpare(Cores.Used, collecting: 0, ready: null, Cores.Count);

    public SimCores Cores => field ??= new(_world, this);

    public override int Processors => Cores.Count;

    public override TimeSpan WorkTime => Cores.Charged;

    public override TimeSpan CompilingTime => TimeSpan.Zero;

    public override Guid NewGuid() => NewGuid(version: 4);

    public override Guid NewGuidVersion7() => NewGuid(version: 7);

    public override ulong NewNumber() => (ulong)Random.NextInt64();

    public override async Task<T> RunOnOwnThread<T>(Func<T> work)
    {
        await _world.WaitAsync(Random.Between(Millis(1), Millis(16)));
        return work();
    }

    public void After(TimeSpan delay, Action run) => _world.Schedule(this, delay, run);

    /// <summary>Runs code in this process, and brings its result back to the running one.</summary>
    /// <exception cref="ProcessKilledException">The process has ended first.</exception>
    public Task<T> CallAsync<T>(Func<Task<T>> code)
    {
        var (caller, result) = (_world.Running, new TaskCompletionSource<T>());
        var call = _onKilled.AddLast(() => Answer(Task.FromException<T>(new ProcessKilledException(Name))));
        After(Millis(0.002), () => _ = RunAsync());
        if (!IsAlive)
        {
            Kill();
        }

        return result.Task;

        void Answer(Task<T> done) => caller.After(Millis(0.002), () => result.TrySetFromTask(done));

        async Task<T> BeginAsync() => await code();

        async Task RunAsync()
        {
            var running = BeginAsync();
            await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (_world.Running != this)
            {
                _world.Fail($"a call in {Name} has ended outside its events, at {Environment.StackTrace}");
            }

            call.List?.Remove(call);
            Answer(running);
        }
    }

    /// <inheritdoc cref="CallAsync{T}"/>
    public Task CallAsync(Func<Task> code) =>
        CallAsync(async () =>
        {
            await code();
            return true;
        });

    public void Kill()
    {
        (IsAlive, _held) = (false, null);
        foreach (var abandon in _onKilled)
        {
            abandon();
        }

        _onKilled.Clear();
    }

    public void Pause()
    {
        _pause = IsPaused ? _pause : (_world.Now, _world.Now);
        _held ??= [];
    }

    public void Resume() => Resume(wasOnlyStarved: false);

    public void Resume(bool wasOnlyStarved)
    {
        _pause.Ended = IsPaused && !wasOnlyStarved ? _world.Now : _pause.Ended;

        // Threads wake in any order, so a caller may run before the timers that are long overdue.
        _held?.ForEach(run => After(Random.Between(Millis(0.01), Millis(1)), run));
        _held = null;
    }

    /// <summary>Whether an event may run now. A paused process keeps it.</summary>
    public bool Admits(Action run)
    {
        _held?.Add(run);
        return IsAlive && !IsPaused;
    }

    private Guid NewGuid(int version)
    {
        Span<byte> bytes = stackalloc byte[16];
        Random.NextBytes(bytes);
        bytes[7] = (byte)((version << 4) | (bytes[7] & 0x0F));
        return new Guid(bytes);
    }
}

/// <summary>A call has got no answer, because its silo has ended.</summary>
internal sealed class ProcessKilledException(string name) : Exception($"{name} has ended");
