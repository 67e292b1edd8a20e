using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>One kind of background work on one silo.</summary>
/// <param name="Name">See <see cref="WorkRules.Name"/>.</param>
/// <param name="Groups">The groups that the silo looks after.</param>
/// <param name="Busy">Those in which a run has needed more than one step.</param>
/// <param name="Failing">Those in which the last step has failed, or a step is overdue. The causes may name grains, so
/// only the log has them.</param>
internal sealed record WorkStatus(string Name, int Groups, int Busy, string[] Failing);

/// <summary>Reports on all <see cref="WorkQueue"/>s of a silo, for the status and the metrics.</summary>
internal sealed class WorkMonitor
{
    private readonly ConcurrentQueue<WorkQueue> _queues = new();
    private readonly Counter<long> _steps;

    public WorkMonitor(IMeterFactory meters)
    {
        var meter = meters.Create(RaftMetrics.Name);
        _steps = meter.CreateCounter<long>("orleans-raft-work-steps", "{step}", "Steps of background work in groups.");
        meter.CreateObservableGauge(
            "orleans-raft-work-failing",
            () => List().Select(static one => new Measurement<int>(one.Failing.Length, TagOf(one.Name))),
            "{group}",
            "Groups in which the last step of background work has failed, or a step is overdue."
        );
    }

    public void Add(WorkQueue queue) => _queues.Enqueue(queue);

    public void CountStep(string work) => _steps.Add(1, TagOf(work));

    /// <summary>Each kind of work that has a group on this silo. Providers have their own queues, which are added up.</summary>
    public WorkStatus[] List() =>
        [
            .. from queue in _queues
            let status = queue.GetStatus()
            where status.Groups > 0
            orderby status.Name
            group status by status.Name into kind
            select new WorkStatus(
                kind.Key,
                kind.Sum(static one => one.Groups),
                kind.Sum(static one => one.Busy),
                [.. kind.SelectMany(static one => one.Failing)]
            ),
        ];

    private static KeyValuePair<string, object?> TagOf(string work) => new("work", work);
}
