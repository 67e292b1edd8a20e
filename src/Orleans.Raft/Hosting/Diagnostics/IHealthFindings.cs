using Orleans.Raft.Cluster;

namespace Orleans.Raft.Hosting;

/// <summary>A feature's part in the <see cref="Diagnosis"/>. A finding degrades the check <c>raft</c>, and never fails it.</summary>
internal interface IHealthFindings
{
    /// <summary>What this silo finds for its own verdict. It may read its replicas' rows.</summary>
    IEnumerable<Finding> Find() => [];

    /// <summary>What it tells all silos in its reports. That must not wait, nor name keys of the application.</summary>
    IEnumerable<Finding> Report() => [];
}
