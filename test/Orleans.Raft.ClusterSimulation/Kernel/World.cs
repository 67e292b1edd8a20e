using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Virtual time, and the one thread on which everything in a run happens.</summary>
/// <remarks>
/// <para>
/// All that can happen later is an <b>event</b> in one queue: a timer, the arrival of a message, the end of a disk write.
/// Each event belongs to a <see cref="SimProcess"/>. The world takes the earliest event, sets the time to it, and runs it.
/// </para>
/// <para>
/// The product's code then queues work on the real thread pool, which in this program has a single worker. The world is
/// a work item too, and goes to the back of the pool's queue until nothing else is there. So all consequences of an event
/// run before the next event, in a fixed order and in no time. They all belong to the event's process, because processes
/// reach each other only through events.
/// </para>
/// </remarks>
internal sealed class World : IThreadPoolWorkItem
{
    // Turns of the pool or events without any time passing, beyond which code is taken to spin.
    private const int MostAtOneTime = 5_000_000;

    private readonly PriorityQueue<(SimProcess Owner, Action Run), (long Time, long Serial)> _events = new();
    private readonly XxHash64 _hash = new();
    private readonly TextWriter? _timeline;
    private Action _onEnded = static () => { };
    private long _serial;
    private int _atOneTime;
    private bool _hasEnded;

    public World(int seed, TextWriter? timeline)
    {
        // The generator's first numbers would be related for neighboring seeds.
        Random = new Random((int)XxHash32.HashToUInt32(BitConverter.GetBytes(seed)));
        _timeline = timeline;
        Running = Outside = new SimProcess(this, "-");
    }

    /// <summary>The source of every decision in the run.</summary>
    public Random Random { get; }

    /// <summary>The true time since the run began, which no silo knows.</summary>
    public TimeSpan Now { get; private set; }

    /// <summary>The process of the callers, the faults and the checks. It never fails.</summary>
    public SimProcess Outside { get; }

    public SimProcess Running { get; private set; }

    public PeriodicWaits PeriodicWaits { get; } = new();

    /// <summary>Divides the product's constant limits in all processes. Set it before the first silo starts.</summary>
    public int LimitDivisor { get; set; } = 1;

    /// <summary>Set by a scenario whose own code has a bug on purpose (<see cref="Outcomes.IsSlip"/>).</summary>
    public bool ExpectsSlips { get; set; }

    public long Events { get; private set; }

    /// <summary>Covers the time and order of all events, the bytes of all messages, and what the callers saw.</summary>
    public ulong Hash => _hash.GetCurrentHashAsUInt64();

    /// <summary>The first rule that was broken, which ends the run.</summary>
    public string? Violation { get; private set; }

    /// <summary>How often each of the <see cref="RarePaths"/> was taken.</summary>
    public Dictionary<string, long> Reached { get; } = [];

    /// <summary>Whether the run has ended because code kept working while no time passed.</summary>
    public bool IsSpinning => _atOneTime > MostAtOneTime;

    public bool HasTimeline => _timeline is not null;

    /// <summary>Whether the timeline also has each call and the silos' debug logs.</summary>
    public bool IsVerbose { get; init; }

    /// <summary>Whether it also has each event and the bytes of each message, to show where two runs part.</summary>
    public bool ShowsEvents { get; init; }

    /// <summary>Runs a story outside the silos, until it ends or a rule is broken.</summary>
    public void Start(Func<Task> story, Action onEnded)
    {
        _onEnded = PeriodicWaits.Abandon + onEnded;
        Outside.After(TimeSpan.Zero, () => Spawn(async () =>
            {
                await story();
                _hasEnded = true;
            }));
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    public void Schedule(SimProcess owner, TimeSpan delay, Action run) =>
        _events.Enqueue((owner, run), ((Now + delay).Ticks, _serial++));

    /// <summary>Begins work that nothing waits for. An exception in it is a violation.</summary>
    public void Spawn(Func<Task> work) => _ = WatchAsync(work);

    /// <summary>Runs work of the simulation. An exception in it is a violation, at once.</summary>
    public async Task WatchAsync(Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (Exception exception)
        {
            Fail(exception is ViolationException ? exception.Message : $"unexpected exception: {exception}");
        }
    }

    /// <summary>Waits for a span of true time, in the running process.</summary>
    public Task WaitAsync(TimeSpan span)
    {
        var passed = new TaskCompletionSource();
        Running.After(span, passed.SetResult);
        return passed.Task;
    }

    /// <summary>Waits until there is no obstacle. One that lasts beyond the limit is a violation.</summary>
    public async Task UntilAsync(string what, TimeSpan limit, Func<Task<string?>> findObstacle)
    {
        var (end, pause) = (Now + limit, Millis(50));
        while (await findObstacle() is { } obstacle)
        {
            if (Now >= end)
            {
                throw new ViolationException($"{what} within {limit.TotalSeconds:0} s: {obstacle}");
            }

            await WaitAsync(pause = pause < Seconds(1) ? pause * 2 : pause);
        }
    }

    /// <inheritdoc cref="UntilAsync(string, TimeSpan, Func{Task{string}})"/>
    public Task UntilAsync(string what, TimeSpan limit, Func<string?> findObstacle) =>
        UntilAsync(what, limit, () => Task.FromResult(findObstacle()));

    public void Fail(string violation)
    {
        if (Violation is null)
        {
            Violation = violation;
            Print($"VIOLATION {violation}");
        }
    }

    public void Count(string path) => CollectionsMarshal.GetValueRefOrAddDefault(Reached, path, out _)++;

    /// <summary>Keeps a scenario from passing without having got to its subject.</summary>
    public void RequireReached(string path)
    {
        if (!Reached.ContainsKey(path))
        {
            Fail($"the scenario has not reached '{path}'");
        }
    }

    public void Mix(ReadOnlySpan<byte> bytes) => _hash.Append(bytes);

    /// <summary>Adds a line to the hash and to the timeline.</summary>
    public void Tell(string line, bool isDetail = false)
    {
        Mix(MemoryMarshal.AsBytes(line.AsSpan()));
        if (IsVerbose || !isDetail)
        {
            Print(line);
        }
    }

    public void Print(string line) => _timeline?.WriteLine($"{Now.TotalSeconds, 11:f6} {Running.Name, -4} {line}");

    void IThreadPoolWorkItem.Execute()
    {
        _atOneTime++;
        if (IsSpinning)
        {
            Fail($"{Running.Name} keeps working while no time passes");
            _onEnded();
            return;
        }

        if (ThreadPool.PendingWorkItemCount == 0)
        {
            if (_hasEnded || Violation is not null)
            {
                _onEnded();
                return;
            }

            RunNextEvent();
        }

        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    private void RunNextEvent()
    {
        if (!_events.TryDequeue(out var next, out var due))
        {
            Fail("the run waits for something that nothing will bring about");
            return;
        }

        _atOneTime = due.Time > Now.Ticks ? 0 : _atOneTime;
        Now = new TimeSpan(due.Time);
        if (!next.Owner.Admits(next.Run))
        {
            return;
        }

        Events++;
        Mix(MemoryMarshal.AsBytes([due.Time, due.Serial]));
        Platform.Current = Running = next.Owner;
        if (ShowsEvents)
        {
            Print(
                $"event {due.Serial} of {_serial}: {next.Run.Method.DeclaringType?.DeclaringType?.Name} {next.Run.Method.Name}"
            );
        }

        try
        {
            next.Run();
        }
        catch (Exception exception)
        {
            Fail($"an exception would have ended the process of {Running.Name}: {exception}");
        }
    }
}

/// <summary>A rule is broken.</summary>
internal sealed class ViolationException(string message) : Exception(message);
