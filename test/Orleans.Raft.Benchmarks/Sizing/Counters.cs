using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Benchmarks.Sizing;

/// <summary>What the silos of this process have done, or its share for one write.</summary>
/// <param name="Processor">Milliseconds of processor time.</param>
/// <param name="Messages">Orleans' messages between the silos.</param>
/// <param name="Sent">Their bytes, with Orleans' headers and without those of TCP.</param>
/// <param name="Syncs">Fsyncs of the logs.</param>
internal readonly record struct Counts(double Processor, double Messages, double Sent, double Syncs)
{
    /// <summary>What has been added since an earlier time, for each of so many writes.</summary>
    public Counts Since(Counts before, long writes) =>
        new(
            (Processor - before.Processor) / writes,
            (Messages - before.Messages) / writes,
            (Sent - before.Sent) / writes,
            (Syncs - before.Syncs) / writes
        );
}

/// <summary>Reads the <see cref="Counts"/> of a cluster from Orleans' meter, the logs and the process.</summary>
internal sealed class Counters : IDisposable
{
    private readonly MeterListener _listener = new();
    private readonly BenchmarkCluster _cluster;
    private long _messages;
    private long _bytes;

    public Counters(BenchmarkCluster cluster)
    {
        _cluster = cluster;
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument.Name == "orleans-messaging-sent-messages-size")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        _listener.SetMeasurementEventCallback<int>(
            (_, bytes, _, _) =>
            {
                Interlocked.Increment(ref _messages);
                Interlocked.Add(ref _bytes, bytes);
            }
        );
        _listener.Start();
    }

    public Counts Read() =>
        new(
            Environment.CpuUsage.TotalTime.TotalMilliseconds,
            Interlocked.Read(ref _messages),
            Interlocked.Read(ref _bytes),
            _cluster.Hosts.Sum(static host => SyncsOf(host.Services.GetRequiredService<LocalRaft>()))
        );

    public void Dispose() => _listener.Dispose();

    // A silo's groups share one log, which numbers its fsyncs.
    public static long SyncsOf(LocalRaft raft) =>
        raft.TryFind(new RaftGroupId("$meta", 0), out var catalog)
        && catalog.Log?.Reader is WalGroup { Home: WalLog log }
            ? log.Sequence
            : throw new InvalidOperationException($"{raft.Silo} has no replica of the catalog on a disk.");
}
