using System.Diagnostics.Metrics;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>Metrics of expiry, in the meter <c>Orleans.Raft</c>.</summary>
internal sealed class ExpiryMetrics(IMeterFactory meters)
{
    public const string ByRead = "read";
    public const string BySweeper = "sweeper";

    private readonly Counter<long> _deleted = meters
        .Create(RaftMetrics.Name)
        .CreateCounter<long>(
            "orleans-raft-expiry-deleted",
            "{state}",
            "States that were deleted because they expired."
        );

    public void OnDeleted(string provider, LocalIndex expiry, string by) =>
        _deleted.Add(1, new("provider", provider), new("expiry", expiry.Declared.Name), new("by", by));

    /// <summary>Adds the gauges of a silo that declares an expiry.</summary>
    public void Show(Func<bool> isPaused, Func<TimeSpan> lag)
    {
        var meter = meters.Create(RaftMetrics.Name);
        meter.CreateObservableGauge(
            "orleans-raft-expiry-paused",
            () => isPaused() ? 1 : 0,
            description: "1 while expiry is paused."
        );
        meter.CreateObservableGauge(
            "orleans-raft-expiry-lag",
            () => lag().TotalSeconds,
            "s",
            "The longest time since a group that this silo leads had no overdue state left to delete."
        );
    }
}
