using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The metrics in Prometheus' format.</summary>
[Trait("Pace", "Light")]
public sealed class ExporterTests
{
    [Fact]
    public void The_series_of_a_departed_peer_end()
    {
        using var services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        using var exporter = new RaftPrometheusExporter();
        var meters = services.GetRequiredService<IMeterFactory>();
        exporter.Watch("s1", meters);
        List<KeyValuePair<string, object?>> peers = [new("peer", "s2"), new("peer", "worker")];
        var meter = meters.Create(RaftMetrics.Name);
        meter.CreateObservableGauge("orleans-raft-lane-up", () => peers.Select(peer => new Measurement<int>(1, peer)));
        var batches = meter.CreateHistogram<int>("batches");
        peers.ForEach(peer => batches.Record(1, peer));
        Assert.Contains("batches_count{silo=\"s1\",peer=\"worker\"} 1", exporter.Write(), StringComparison.Ordinal);

        peers.RemoveAt(1);
        Assert.DoesNotContain("worker", exporter.Write(), StringComparison.Ordinal);
        Assert.Contains("batches_count{silo=\"s1\",peer=\"s2\"} 1", exporter.Write(), StringComparison.Ordinal);
    }
}
