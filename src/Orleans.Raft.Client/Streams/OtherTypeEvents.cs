using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;

namespace Orleans.Raft;

/// <summary>
/// Counts the events that this process's subscribers do not get because they have subscribed with another type. Each pair
/// of types is logged once: a stream may mix types on purpose, but the cause may also be a type that has changed.
/// </summary>
internal sealed partial class OtherTypeEvents(IMeterFactory meters, ILogger<OtherTypeEvents> logger)
{
    private const string MeterName = "Orleans.Raft";

    private readonly ConcurrentDictionary<(Type?, Type), bool> _logged = new();
    private readonly Counter<long> _count = meters
        .Create(MeterName)
        .CreateCounter<long>(
            "orleans-raft-stream-other-type",
            "{event}",
            "Events that were not delivered to a subscriber of another type."
        );

    /// <summary>An event, whose type is null if it is null itself, was skipped.</summary>
    public void Add(StreamId stream, Type? found, Type wanted)
    {
        var name = found?.ToString() ?? "null";
        _count.Add(1, new("type", name), new("subscribed", wanted.ToString()));
        if (_logged.TryAdd((found, wanted), true))
        {
            LogSkipped(stream, name, wanted);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "The stream {Stream} has an event of the type {Type}, which a subscriber of the type {Subscribed} does not get. "
            + "Further such events are only counted, in the metric orleans-raft-stream-other-type"
    )]
    private partial void LogSkipped(StreamId stream, string type, Type subscribed);
}
