using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Adds to a silo's report what only that silo can see, for the <see cref="Diagnosis"/> of all silos.</summary>
/// <param name="groups">Its groups.</param>
/// <param name="calls">Knows which of its calls fail.</param>
/// <param name="links">Knows which silos it reaches.</param>
/// <param name="stalls">Knows whether it stalls.</param>
internal sealed class SiloTroubles(GroupRegistry groups, FailingCalls calls, LinkWatch links, StallWatch stalls)
{
    /// <summary>Finds the silo's own faults. It runs for each report, so it must not wait.</summary>
    public Func<IEnumerable<Finding>> FindOwn { get; set; } = static () => [];

    /// <summary>Adds what a request asks for.</summary>
    public void Complete(PeerRequest request, SiloReport report)
    {
        report.Links.Add(links.Report(isComplete: request.WantsLinks));
        if (request is { IsBrief: true, Report.Length: 0 })
        {
            report.FailedCalls.Add(
                calls.Report(
                    (id, isWrite) => groups.TryFind(id, out var group) ? group.Client.LongestWait(isWrite) : default
                )
            );
            report.Stall = stalls.Recent ?? "";
            report.Problems.Add(FindOwn().Prepend(stalls.Problem).OfType<Finding>().Select(FindingsCodec.Encode));
        }
    }
}
