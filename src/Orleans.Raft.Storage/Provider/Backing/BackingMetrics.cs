using System.Diagnostics.Metrics;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Metrics of backing storages, in the meter <c>Orleans.Raft</c>.</summary>
internal sealed class BackingMetrics(Meter meter)
{
    private readonly Histogram<double> _writes = RaftMetrics.Latency(
        meter,
        "orleans-raft-backing-write-latency",
        "From a decided row to its acknowledgement by the backing storage, failures included."
    );
    private readonly Counter<long> _failures = meter.CreateCounter<long>(
        "orleans-raft-backing-failures",
        "{failure}",
        "Times that a backing storage did not take a row; it is tried again."
    );
    private readonly Counter<long> _mismatches = meter.CreateCounter<long>(
        "orleans-raft-backing-mismatches",
        "{row}",
        "Rows that were missing or other than the engine knows them; read elsewhere and rebuilt."
    );
    private readonly Counter<long> _rebuilt = meter.CreateCounter<long>(
        "orleans-raft-backing-rebuilt",
        "{row}",
        "Rows fetched from other replicas and stored again."
    );

    /// <summary>A row was acknowledged.</summary>
    public void Persisted(string backing, TimeSpan took) =>
        _writes.Record(took.TotalMilliseconds, new KeyValuePair<string, object?>("backing", backing));

    /// <summary>An attempt to write or remove a row failed.</summary>
    public void Failed(string backing) => _failures.Add(1, new KeyValuePair<string, object?>("backing", backing));

    /// <summary>A row was missing or did not match the engine's record.</summary>
    public void Mismatched(string family) => _mismatches.Add(1, new KeyValuePair<string, object?>("family", family));

    /// <summary>Rows were stored again.</summary>
    public void Rebuilt(string family, int rows) =>
        _rebuilt.Add(rows, new KeyValuePair<string, object?>("family", family));
}
