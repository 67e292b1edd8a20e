using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.Admin;

/// <summary>What the cluster's status says about the deliveries of streams.</summary>
internal static class StreamFindings
{
    /// <summary>What a silo reports of the queues that it leads: one more than the status names.</summary>
    public static StuckDelivery[] Read(QueueFindings? troubles) =>
        [.. (troubles?.FindStuck() ?? []).Where(static one => one.IsLedHere).Take(QueueFindings.MaxNamed + 1)];

    /// <summary>Names the oldest of the stuck deliveries that the silos have reported.</summary>
    public static IEnumerable<Finding> Of(IEnumerable<StuckDelivery> reported)
    {
        var stuck = reported
            .DistinctBy(static one => (one.Provider, one.Id))
            .OrderBy(static one => one.Since)
            .ToArray();
        foreach (var one in stuck.Take(QueueFindings.MaxNamed))
        {
            yield return Finding.Degraded(one.Text, one.Advise()) with
            {
                WithoutKeys = $"The delivery {one.Id} of '{one.Provider}' is stuck.",
            };
        }

        if (stuck.Length > QueueFindings.MaxNamed)
        {
            yield return Finding.Degraded("Further deliveries are stuck.", Remedies.DeliveriesStuck());
        }
    }

    /// <summary>Reports queues that reject producers or drop events, or soon will.</summary>
    public static IEnumerable<Finding> OfFullQueues(string[] queues)
    {
        if (queues.Length > 0)
        {
            yield return Finding.Degraded(
                $"Subscribers are so far behind that there is little or no room in {Words.Count(queues.Length, "queue")}: {Words.List(queues)}.",
                Remedies.QueuesFull()
            );
        }
    }
}
