using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Metrics of the queues that this silo leads, in the meter <c>Orleans.Raft</c>.</summary>
internal sealed class StreamMetrics
{
    private readonly ConcurrentQueue<StreamQueues> _providers = new();

    public StreamMetrics(IMeterFactory meters, TimeProvider time)
    {
        var meter = meters.Create(RaftMetrics.Name);
        meter.CreateObservableGauge(
            "orleans-raft-stream-lag",
            () => Observe(static (_, head) => head.Lag),
            "{entry}",
            "Entries of a queue from its oldest undelivered one on."
        );
        meter.CreateObservableGauge(
            "orleans-raft-stream-lag-age",
            () => Observe((rows, head) => QueueReport.AgeOf(rows.ReadEntry(head.Undelivered), time).TotalSeconds),
            "s",
            "Age of a queue's oldest undelivered entry."
        );
        meter.CreateObservableGauge(
            "orleans-raft-stream-size",
            () => Observe(static (_, head) => head.Bytes),
            "By",
            "Bytes of the entries that a queue keeps."
        );
    }

    public void Add(StreamQueues provider) => _providers.Enqueue(provider);

    private List<Measurement<T>> Observe<T>(Func<LocalQueue, QueueHead, T> measure)
        where T : struct
    {
        var found = new List<Measurement<T>>();
        foreach (var provider in _providers)
        {
            foreach (var queue in provider.Found.Where(static queue => queue.IsLedHere))
            {
                try
                {
                    var value = measure(queue.Local, queue.Local.ReadHead());
                    found.Add(new(value, new("provider", provider.Name), new("queue", queue.Id.Index)));
                }
                catch (StateElsewhereException)
                {
                    // The replica is leaving or damaged, and the next leader reports the queue.
                }
            }
        }

        return found;
    }
}
