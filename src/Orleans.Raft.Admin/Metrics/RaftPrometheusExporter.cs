using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Text;
using Orleans.Raft.Admin;
using Orleans.Raft.Replication;

namespace Orleans.Raft;

/// <summary>
/// Writes the meter <c>Orleans.Raft</c> of one or more silos in Prometheus' text format, with the label <c>silo</c>.
/// The HTTP API uses it for its route <c>metrics</c>. Use it directly if several silos run in one process.
/// </summary>
public sealed class RaftPrometheusExporter : IDisposable
{
    /// <summary>The media type of what <see cref="Write"/> returns.</summary>
    public const string ContentType = "text/plain; version=0.0.4; charset=utf-8";

    private readonly Dictionary<string, MeterListener> _listeners = [];
    private readonly ConcurrentDictionary<(string Name, string Silo), InstrumentSeries> _series = new();

    /// <summary>Starts to listen to a silo. If the name is already watched, its counts continue.</summary>
    /// <param name="silo">The value of the label <c>silo</c>.</param>
    /// <param name="meters">The factory from that silo's services.</param>
    public void Watch(string silo, IMeterFactory meters)
    {
        ArgumentException.ThrowIfNullOrEmpty(silo);
        ArgumentNullException.ThrowIfNull(meters);
        var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Name == RaftMetrics.Name && instrument.Meter.Scope == meters)
            {
                var series = _series.GetOrAdd((instrument.Name, silo), _ => new InstrumentSeries(instrument, silo));
                listener.EnableMeasurementEvents(instrument, series);
            }
        };
        listener.SetMeasurementEventCallback<double>(static (_, value, tags, state) => Record(state, value, tags));
        listener.SetMeasurementEventCallback<long>(static (_, value, tags, state) => Record(state, value, tags));
        listener.SetMeasurementEventCallback<int>(static (_, value, tags, state) => Record(state, value, tags));
        lock (_listeners)
        {
            _listeners.GetValueOrDefault(silo)?.Dispose();
            _listeners[silo] = listener;
            listener.Start();
        }
    }

    /// <summary>The current values of all series.</summary>
    public string Write()
    {
        lock (_listeners)
        {
            foreach (var series in _series.Values)
            {
                series.ForgetGauges();
            }

            foreach (var listener in _listeners.Values)
            {
                listener.RecordObservableInstruments();
            }

            var text = new StringBuilder();
            foreach (
                var same in _series
                    .Values.GroupBy(series => series.Name)
                    .OrderBy(same => same.Key, StringComparer.Ordinal)
            )
            {
                var name = same.Key;
                var first = same.First();
                text.Append(CultureInfo.InvariantCulture, $"# HELP {name} {first.Help}\n# TYPE {name} {first.Type}\n");
                foreach (var series in same.OrderBy(series => series.Silo, StringComparer.Ordinal))
                {
                    if (_series.TryGetValue(("orleans-raft-lane-up", series.Silo), out var peers))
                    {
                        series.KeepPeersOf(peers);
                    }

                    series.Write(text);
                }
            }

            return text.ToString();
        }
    }

    /// <summary>Stops listening.</summary>
    public void Dispose()
    {
        lock (_listeners)
        {
            foreach (var listener in _listeners.Values)
            {
                listener.Dispose();
            }

            _listeners.Clear();
        }
    }

    private static void Record(object? series, double value, ReadOnlySpan<KeyValuePair<string, object?>> tags) =>
        ((InstrumentSeries)series!).Record(value, tags);
}
