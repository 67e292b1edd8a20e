using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Metrics of the queues that this silo leads, in the meter <c>Orleans.Raft</c>.</summary>
internal sealed class StreamMetrics
{
    // Each stuck delivery is a series of its own.
    private const int MaxStuck = 5;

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
            () =>
                Observe(
                    (rows, head) => QueueReport.AgeOf(rows.ReadEntryFrom(head.Undelivered)?.Entry, time).TotalSeconds
                ),
            "s",
            "Age of a queue's oldest undelivered entry."
        );
        meter.CreateObservableGauge(
            "orleans-raft-stream-size",
            () => Observe(static (_, head) => head.Bytes),
            "By",
            "Bytes of the entries that a queue keeps."
        );
        meter.CreateObservableGauge(
            "orleans-raft-stream-fill",
            () =>
                ObserveAll<double>(
                    static (provider, queue) => [(QueueFill.ShareOf(queue.Local, provider.Options.MaxQueueBytes), [])]
                ),
            "1",
            "Share of a queue's limit that undelivered entries take."
        );
        meter.CreateObservableGauge(
            "orleans-raft-stream-dead-letters",
            () => Observe(static (rows, _) => rows.ReadLetterTotals().Count),
            "{letter}",
            "Dead letters that a queue keeps."
        );
        meter.CreateObservableGauge(
            "orleans-raft-stream-stuck",
            () => ObserveAll(ReadStuck),
            "s",
            "For how long a delivery has been failing, for the oldest stuck ones of a queue."
        );
    }

    public void Add(StreamQueues provider) => _providers.Enqueue(provider);

    private static IEnumerable<(double, KeyValuePair<string, object?>[])> ReadStuck(
        StreamQueues provider,
        StreamQueue queue
    ) =>
        StreamTroubles
            .ReadStuck(provider, queue)
            .Take(MaxStuck)
            .Select(failure =>
                (
                    failure.AgeAt(provider.Time.GetUtcNow()).TotalSeconds,
                    new KeyValuePair<string, object?>[]
                    {
                        new("id", failure.Id.Format(queue.Id.Index)),
                        new("stream", failure.Stream.ToString()),
                        new("subscriber", failure.Subscriber.ToString()),
                        new("token", failure.Token),
                        new("error", failure.Error),
                        new("type", failure.UnreadableType),
                    }
                )
            );

    private List<Measurement<T>> Observe<T>(Func<LocalQueue, QueueHead, T> measure)
        where T : struct => ObserveAll<T>((_, queue) => [(measure(queue.Local, queue.Local.ReadHead()), [])]);

    private List<Measurement<T>> ObserveAll<T>(
        Func<StreamQueues, StreamQueue, IEnumerable<(T, KeyValuePair<string, object?>[])>> measure
    )
        where T : struct
    {
        var found = new List<Measurement<T>>();
        foreach (var provider in _providers)
        {
            foreach (var queue in provider.Found.Where(static queue => queue.IsLedHere))
            {
                try
                {
                    foreach (var (value, tags) in measure(provider, queue))
                    {
                        // The exporter for Prometheus tells series apart by their first two tags.
                        KeyValuePair<string, object?>[] all =
                        [
                            new("provider", provider.Name),
                            .. tags,
                            new("queue", queue.Id.Index),
                        ];
                        found.Add(new(value, all));
                    }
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
