using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.Versioning;
using System.Text;

namespace Orleans.Raft;

/// <summary>
/// Finds out whether the process wants more processor time than it gets. One thread calls it at intervals.
/// </summary>
/// <remarks>
/// That is so if the process keeps its processors busy, or the garbage collector stops it for much of the time. But a
/// process that shares its machine, or has a quota, can be short while it uses little. Linux shows that as the time for
/// which its threads were ready and did not run. Threads that are blocked show in none of these figures.
/// </remarks>
internal sealed class ProcessorMeter
{
    private const double MostCollecting = 0.25;

    private TimeSpan _used = Environment.CpuUsage.TotalTime;
    private TimeSpan _collecting = GC.GetTotalPauseDuration();
    private TimeSpan? _ready;
    private (long Idle, long All) _machine;
    private bool _mayUseAllCores;

    /// <summary>
    /// Whether the cores that the process may use were idle for less than a fifth of the last second. False where that
    /// is not known.
    /// </summary>
    public bool IsMachineBusy { get; private set; }

    /// <summary>Whether those cores are known to have idle time, from which no quota or collector keeps it.</summary>
    public bool HasIdleCores { get; private set; }

    /// <summary>The decision. Each figure is a multiple of the time that has passed.</summary>
    public static bool IsShort(double used, double collecting, double? ready, int processors) =>
        used >= 0.8 * processors || collecting >= MostCollecting || ready >= Math.Max(1, used);

    /// <summary>
    /// Whether a further thread of a process at work would have had a processor to itself. Where the waiting time is
    /// not known, a process that gets little processor time may be starved.
    /// </summary>
    public static bool HasSpare(double used, double collecting, double? ready, int processors) =>
        used <= processors - 1
        && collecting < MostCollecting
        && (ready is null ? used >= 0.6 : ready <= Math.Max(0.1, used / 4));

    /// <summary>Both decisions for the time since the last call.</summary>
    public (bool IsShort, bool HasSpare) Measure(TimeSpan elapsed)
    {
        var used = _used;
        var collecting = _collecting;
        var ready = _ready;
        _used = Environment.CpuUsage.TotalTime;
        _collecting = GC.GetTotalPauseDuration();

        // An idle process is spared the reading of a file for each thread.
        var isIdle = ThreadPool.PendingWorkItemCount == 0 && _used - used < elapsed / 4;
        _ready = OperatingSystem.IsLinux() && !isIdle ? ReadReadyTime() : null;
        var usedShare = (_used - used) / elapsed;
        var collectingShare = (_collecting - collecting) / elapsed;
        var readyShare = (_ready - ready) / elapsed;
        IsMachineBusy = OperatingSystem.IsLinux() && usedShare >= 0.05 && MeasureMachine();
        HasIdleCores = _mayUseAllCores && !IsMachineBusy && collectingShare < MostCollecting;
        return (
            IsShort(usedShare, collectingShare, readyShare, Environment.ProcessorCount),
            HasSpare(usedShare, collectingShare, readyShare, Environment.ProcessorCount)
        );
    }

    // Each line "cpuN" has the times of one core in hundredths of a second. The fourth and fifth are idle times.
    [SupportedOSPlatform("linux")]
    private bool MeasureMachine()
    {
        try
        {
            using var process = Process.GetCurrentProcess();
            var allowed = (long)process.ProcessorAffinity;
            var cores = File.ReadLines("/proc/stat")
                .Skip(1)
                .TakeWhile(static line => line.StartsWith("cpu", StringComparison.Ordinal))
                .Select(static line =>
                    line[3..]
                        .Split(' ')[..9]
                        .Select(static one => long.Parse(one, CultureInfo.InvariantCulture))
                        .ToArray()
                )
                .Where(core => core[0] >= 64 || (allowed & (1L << (int)core[0])) != 0)
                .ToArray();
            var now = (
                Idle: cores.Sum(static core => core[4] + core[5]),
                All: cores.Sum(static core => core[1..].Sum())
            );
            var passed = now.All - _machine.All;

            // The sums fall if the process has lost cores.
            if (passed < 0)
            {
                _machine = now;
            }

            _mayUseAllCores = cores.Length <= Environment.ProcessorCount;
            if (passed < 100 * Environment.ProcessorCount)
            {
                return IsMachineBusy;
            }

            var idle = now.Idle - _machine.Idle;
            _machine = now;
            return idle < passed / 5;
        }
        catch (Exception exception)
            when (exception is IOException or UnauthorizedAccessException or OutOfMemoryException or Win32Exception)
        {
            // The process may not see the machine, or lacks descriptors or memory.
            return false;
        }
    }

    private static TimeSpan? ReadReadyTime()
    {
        try
        {
            // A reader of text would allocate kilobytes of buffers for each thread.
            var nanoseconds = Directory
                .EnumerateDirectories("/proc/self/task")
                .Sum(static thread =>
                    Encoding.ASCII.GetString(File.ReadAllBytes($"{thread}/schedstat")).Split(' ') is [_, var ready, ..]
                    && long.TryParse(ready, CultureInfo.InvariantCulture, out var time)
                        ? time
                        : 0
                );
            return TimeSpan.FromTicks(nanoseconds / TimeSpan.NanosecondsPerTick);
        }
        catch (Exception exception)
            when (exception is IOException or UnauthorizedAccessException or OutOfMemoryException)
        {
            // A thread has just ended, the kernel keeps no such figures, or the process lacks descriptors or memory.
            return null;
        }
    }
}
