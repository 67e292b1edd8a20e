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

    // The error that each queue's stuck deliveries were last reported with.
    private readonly ConcurrentDictionary<RaftGroupId, List<(DeliveryId Id, string Error)>> _reported = new();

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
                    static (provider, queue) =>
                        [(QueueBacklogEstimator.ShareOf(queue.Local, provider.Options.MaxQueueBytes), [])]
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
        meter.CreateObservableGauge(
            "orleans-raft-stream-stalled",
            () =>
                ObserveAll<double>(
                    static (_, queue) =>
                        queue.Stall is { } stall ? [(stall.Seconds, [new("stream", stall.Stream)])] : []
                ),
            "s",
            "For how long a stalled queue has made no progress."
        );
    }

    public void Add(StreamQueues provider) => _providers.Enqueue(provider);

    private IEnumerable<(double, KeyValuePair<string, object?>[])> ReadStuck(
        StreamQueues provider,
        StreamQueue queue
    ) =>
        QueueFindings
            .ReadStuck(provider, queue)
            .Take(MaxStuck)
            .Select(failure =>
                (
                    failure.AgeAt(provider.Time.GetUtcNow()).TotalSeconds,
                    new KeyValuePair<string, object?>[]
                    {
                        new("id", failure.Id.Format(queue.Id.Index)),
                        new("stream", failure.Stream.ToString()),
                        new("subscriber", provider.NameOf(failure.Subscriber)),
                        new("token", failure.Token),
                        new("error", SteadyErrorOf(queue, failure)),
                        new("type", failure.UnreadableType),
                    }
                )
            );

    // Another label is another series, and so another alert. An error that differs only in a time or an id keeps its
    // label.
    private string SteadyErrorOf(StreamQueue queue, DeliveryFailure failure)
    {
        var reported = _reported.GetOrAdd(queue.Id, static _ => []);
        lock (reported)
        {
            var former = reported.Find(one => one.Id == failure.Id).Error;
            var error =
                former is not null && WordsOf(former).SequenceEqual(WordsOf(failure.Error)) ? former : failure.Error;
            reported.RemoveAll(one => one.Id == failure.Id);
            reported.Add((failure.Id, error));
            reported.RemoveRange(0, Math.Max(0, reported.Count - (2 * MaxStuck)));
            return error;
        }

        static IEnumerable<string> WordsOf(string text) =>
            text.Split(' ').Where(static word => !word.Any(char.IsAsciiDigit));
    }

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
