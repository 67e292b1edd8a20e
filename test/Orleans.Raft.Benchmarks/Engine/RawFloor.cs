using System.Diagnostics;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Benchmarks.Engine;

/// <summary>
/// What the disk itself takes for 4 KiB and an fdatasync: appended to a growing file, and written into zeros that are
/// there already.
/// </summary>
internal static class RawFloor
{
    private const int Block = 4096;
    private const int ZeroedBytes = 16 << 20;

    public static LogSample Appending(string directory, double seconds) => Measure(directory, seconds, isZeroed: false);

    public static LogSample Zeroed(string directory, double seconds) => Measure(directory, seconds, isZeroed: true);

    private static LogSample Measure(string directory, double seconds, bool isZeroed)
    {
        var path = Path.Combine(directory, $"floor-{Guid.NewGuid():N}");
        var files = PhysicalFileSystem.Instance;
        var took = new List<double>();
        using (var file = files.Create(path))
        {
            if (isZeroed)
            {
                file.Write(0, new byte[ZeroedBytes]);
                file.SyncData();
            }

            var block = new byte[Block];
            Random.Shared.NextBytes(block);
            var watch = Stopwatch.StartNew();
            for (var start = watch.Elapsed; start.TotalSeconds < seconds; start = watch.Elapsed)
            {
                file.Write(isZeroed ? (long)took.Count * Block % ZeroedBytes : (long)took.Count * Block, block);
                file.SyncData();
                took.Add((watch.Elapsed - start).TotalMicroseconds);
            }

            seconds = watch.Elapsed.TotalSeconds;
        }

        files.Delete(path);
        took.Sort();
        return new LogSample(
            took.Count / seconds,
            Statistics.Percentile(took, 0.5),
            Statistics.Percentile(took, 0.99),
            0
        );
    }
}
