using System.Diagnostics;
using System.Globalization;

namespace Orleans.Raft.Testing;

/// <summary>The files through which a test process reports to <c>test/run</c>. Without a folder, it writes none.</summary>
internal sealed class RunRecord(string? folder)
{
    private readonly Lock _gate = new();
    private int _failures;

    /// <summary>Seconds of processor time of this process, and on Linux also of its children that have ended.</summary>
    public static double ProcessorSeconds
    {
        get
        {
            if (!OperatingSystem.IsLinux())
            {
                return Environment.CpuUsage.TotalTime.TotalSeconds;
            }

            // After the name come utime, stime, cutime and cstime as fields 11 to 14, in hundredths of a second.
            var fields = File.ReadAllText("/proc/self/stat").Split(") ")[^1].Split(' ');
            return fields[11..15].Sum(static ticks => long.Parse(ticks, CultureInfo.InvariantCulture)) / 100.0;
        }
    }

    /// <summary>Adds a line "repeat|final CASE METHOD LOG" to the file <c>failures</c>, and writes that log.</summary>
    public void AddFailure(bool mayBeRepeated, string testCase, string method, string report)
    {
        var log = $"failure-{Interlocked.Increment(ref _failures)}.log";
        Append(log, report);
        Append("failures", $"{(mayBeRepeated ? "repeat" : "final")} {testCase} {method} {log}");
    }

    public void AddClass(string name, Stopwatch wall, double processorSeconds, int processStarts) =>
        Append(
            "classes.tsv",
            FormattableString.Invariant(
                $"{wall.Elapsed.TotalSeconds:f1}\t{processorSeconds:f1}\t{processStarts}\t{name}"
            )
        );

    /// <summary>Says that all tests have run. A process that crashes or hangs does not get here.</summary>
    public void Finish() => Append("finished", "");

    private void Append(string file, string line)
    {
        if (folder is not null)
        {
            lock (_gate)
            {
                File.AppendAllText(Path.Combine(folder, file), $"{line}\n");
            }
        }
    }
}
