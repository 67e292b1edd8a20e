using System.Diagnostics;
using System.Runtime;
using System.Security.Cryptography;

namespace Orleans.Raft;

/// <summary>
/// What the process gives the library, and what differs from run to run: chance, real time and threads.
/// </summary>
/// <remarks>
/// The simulation runs many silos on one thread, and a seed must determine all that they do. It gives each of them a
/// platform of its own, and makes that one current while the silo runs. So the simulated layers take these things from
/// here, and <c>src/BannedSymbols.txt</c> keeps them from going elsewhere. A real silo never replaces the platform.
/// </remarks>
internal class Platform
{
    private long _serial;

    /// <summary>The platform of the code that is running.</summary>
    public static Platform Current { get; set; } = new();

    /// <summary>Random for each process, and never zero.</summary>
    public ulong Id { get; protected init; } = NewSecureNumber() | 1;

    /// <summary>The machine's clock, for code that has no access to the silo's <see cref="TimeProvider"/>.</summary>
    public virtual TimeProvider Time => TimeProvider.System;

    /// <summary>A fast generator that any thread may use.</summary>
    public virtual Random Random => Random.Shared;

    /// <summary>The memory that the process may use.</summary>
    public virtual long MemoryBytes => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Replicas verify one in so many hints of their leaders. The simulation verifies all.</summary>
    public virtual int HintsPerSample => 64;

    /// <summary>
    /// The bound of a page or a step, which is a constant in real silos. The simulation lowers it alike for all its
    /// silos, so that its few rows reach the bound.
    /// </summary>
    public virtual int Limit(int constant) => constant;

    /// <summary>The last time that no thread of the process ran; default if there was none.</summary>
    public virtual ProcessPause LastPause => PauseMeter.Last;

    /// <summary>
    /// Whether the process has <see cref="ProcessorMeter">lacked processor time</see> in the last seconds.
    /// </summary>
    public virtual bool LacksProcessors => PauseMeter.LacksProcessors;

    /// <summary>Whether it has worked in the last moment, and has had a processor to spare.</summary>
    public virtual bool HasSpareProcessor => PauseMeter.HasSpareProcessor;

    /// <summary>Whether the cores that it may use have had hardly any idle time in the last second.</summary>
    public virtual bool IsMachineBusy => PauseMeter.IsMachineBusy;

    /// <summary>
    /// Whether it may use cores that are often idle. Its threads may still wait for each other in bursts.
    /// </summary>
    public virtual bool HasIdleCores => PauseMeter.HasIdleCores;

    /// <summary>The processors that the process may use.</summary>
    public virtual int Processors => Environment.ProcessorCount;

    /// <summary>
    /// A clock for how long code runs without waiting. It is not <see cref="Time"/>, which in the simulation stands
    /// still meanwhile.
    /// </summary>
    public virtual TimeSpan WorkTime => Stopwatch.GetElapsedTime(0);

    /// <summary>The time that the runtime has spent compiling code.</summary>
    public virtual TimeSpan CompilingTime => JitInfo.GetCompilationTime();

    /// <summary>An identity that nothing else has.</summary>
    public virtual Guid NewGuid() => Guid.NewGuid();

    /// <summary>Such an identity with the UUID version 7.</summary>
    public virtual Guid NewGuidVersion7() => Guid.CreateVersion7();

    /// <summary>
    /// A number from the operating system's generator, for values that other processes must not repeat.
    /// </summary>
    public virtual ulong NewNumber() => NewSecureNumber();

    /// <summary>A number that this process has not had before, from 1 on.</summary>
    public ulong NextSerial() => (ulong)Interlocked.Increment(ref _serial);

    /// <summary>
    /// Runs work that may wait for the disk, without occupying a thread of the pool if another can start.
    /// </summary>
    public virtual Task<T> RunOnOwnThread<T>(Func<T> work)
    {
        try
        {
            return Start(TaskCreationOptions.LongRunning);
        }
        catch (TaskSchedulerException)
        {
            // A new thread needs file descriptors, which the application may have used up for a moment.
            return Start(TaskCreationOptions.None);
        }

        Task<T> Start(TaskCreationOptions options) =>
            Task.Factory.StartNew(work, CancellationToken.None, options, TaskScheduler.Default);
    }

    private static ulong NewSecureNumber() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    // A thread that only sleeps needs no thread of the pool, so it wakes late only if the whole process has stood
    // still.
    private static class PauseMeter
    {
        private static readonly TimeSpan Sleep = TimeSpan.FromMilliseconds(250);
        private static readonly TimeSpan ShortageMemory = TimeSpan.FromSeconds(2);
        private static readonly Lock Gate = new();
        private static volatile bool _lacksProcessors;
        private static volatile bool _hasSpareProcessor;
        private static volatile bool _isMachineBusy;
        private static volatile bool _hasIdleCores;
        private static (long At, TimeSpan Collecting) _woke = (Stopwatch.GetTimestamp(), GC.GetTotalPauseDuration());
        private static (long End, TimeSpan Length, bool IsCollection) _last;

        static PauseMeter() => new Thread(Run) { IsBackground = true, Name = "Raft pause meter" }.UnsafeStart();

        public static bool LacksProcessors => _lacksProcessors;

        public static bool HasSpareProcessor => _hasSpareProcessor;

        public static bool IsMachineBusy => _isMachineBusy;

        public static bool HasIdleCores => _hasIdleCores;

        // After a pause, the reader may run before that thread.
        public static ProcessPause Last
        {
            get
            {
                lock (Gate)
                {
                    var (end, length, isCollection) = Measure(Stopwatch.GetTimestamp());
                    return end == 0 ? default : new(length, Stopwatch.GetElapsedTime(end), isCollection);
                }
            }
        }

        private static (long, TimeSpan, bool) Measure(long now)
        {
            var slept = Stopwatch.GetElapsedTime(_woke.At, now);
            return slept >= 2 * Sleep ? (now, slept, GC.GetTotalPauseDuration() - _woke.Collecting > slept / 2) : _last;
        }

        private static void Run()
        {
            var processors = new ProcessorMeter();
            var sinceShort = ShortageMemory;
            while (true)
            {
                Thread.Sleep(Sleep);
                var elapsed = Stopwatch.GetElapsedTime(_woke.At);
                lock (Gate)
                {
                    var now = Stopwatch.GetTimestamp();
                    _last = Measure(now);
                    _woke = (now, GC.GetTotalPauseDuration());
                }

                (var isShort, _hasSpareProcessor) = processors.Measure(elapsed);
                _isMachineBusy = processors.IsMachineBusy;
                _hasIdleCores = processors.HasIdleCores;
                sinceShort = isShort ? TimeSpan.Zero : sinceShort + Sleep;
                _lacksProcessors = sinceShort < ShortageMemory;
            }
        }
    }
}

/// <summary>A time in which no thread of the process ran.</summary>
/// <param name="Length">How long it lasted, at most.</param>
/// <param name="Ago">The time since its end.</param>
/// <param name="IsCollection">The garbage collector took most of it.</param>
internal readonly record struct ProcessPause(TimeSpan Length, TimeSpan Ago, bool IsCollection = false)
{
    /// <summary>The part of it that lies within some time before now.</summary>
    public TimeSpan Within(TimeSpan span) => TimeSpan.FromTicks(Math.Clamp((span - Ago).Ticks, 0, Length.Ticks));
}
