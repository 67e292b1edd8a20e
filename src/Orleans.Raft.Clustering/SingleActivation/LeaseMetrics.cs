using System.Diagnostics.Metrics;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>Figures of the lease, in the meter <c>Orleans.Raft</c>.</summary>
internal sealed class LeaseMetrics
{
    private readonly Meter _meter;
    private readonly Counter<long> _refused;

    public LeaseMetrics(IMeterFactory? factory)
    {
        _meter = factory?.Create(RaftMetrics.Name) ?? new Meter(RaftMetrics.Name);
        _refused = _meter.CreateCounter<long>(
            "orleans-raft-lease-refused-calls",
            "{call}",
            "Grain calls that the silo rejected because its lease had expired."
        );
    }

    /// <summary>Publishes the time that is left.</summary>
    public void Observe(Func<double> left) =>
        _meter.CreateObservableGauge(
            "orleans-raft-lease-left",
            left,
            "s",
            "How long the silo serves grain calls without a further confirmation; 0 when it holds or rejects them."
        );

    /// <summary>A call was refused.</summary>
    public void Refused() => _refused.Add(1);
}
