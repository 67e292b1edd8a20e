using System.Collections.Concurrent;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Adds to a silo's report what only that silo can see, for the <see cref="Diagnosis"/> of all silos.</summary>
/// <param name="settings">The silo.</param>
/// <param name="groups">Its groups.</param>
/// <param name="calls">Knows which of its calls fail.</param>
/// <param name="links">Knows which silos it reaches.</param>
/// <param name="stalls">Knows whether it stalls.</param>
/// <param name="overload">Knows whether its requests wait for long, or are rejected.</param>
internal sealed class SiloFindings(
    RaftSiloSettings settings,
    GroupRegistry groups,
    FailingCalls calls,
    LinkMonitor links,
    StallMonitor stalls,
    OverloadMeter overload
)
{
    private const int MaxKeyLength = 500;

    private static readonly TimeSpan LeastOutage = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RefreshWait = TimeSpan.FromMilliseconds(200);

    // Separate, because the groups' own answers would count as successes. Each family stands as its first group.
    private readonly FailingCalls _aboveGroups = new(settings.Clock);

    // Likewise the reads of states that can't be deserialized, and the grain of the last one in each family.
    private readonly FailingCalls _unreadable = new(settings.Clock);
    private readonly ConcurrentDictionary<string, string> _unreadableGrains = new(StringComparer.Ordinal);

    /// <summary>The parts above this layer whose findings go into the report.</summary>
    public Func<IEnumerable<IHealthFindings>> Features { get; set; } = static () => [];

    /// <summary>Whether most of this silo's replicas know a leader, none has stopped, and none of its calls keep failing.</summary>
    public bool Serves =>
        groups.Replicas.Sum(static replica => replica.Leader.IsNone ? -1 : 1) > 0
        && groups.Replicas.All(static replica => replica.Fault is null)
        && !FailedCalls.Any();

    /// <summary>Whether its writes keep failing, and none has succeeded lately in any group.</summary>
    public bool FailsAllWrites =>
        calls.AnsweredAt(isWrite: true) < settings.Clock.Now - LeastOutage
        && FailedCalls.Any(static one => one.IsWrite);

    private IEnumerable<FailedCalls> FailedCalls =>
        calls.Report((id, isWrite) => groups.TryFind(id, out var group) ? group.Client.LongestWait(isWrite) : default);

    /// <summary>A call has failed although no group has failed it, and not through a mistake of its caller.</summary>
    /// <param name="name">The family.</param>
    /// <param name="waited">How long the call took.</param>
    /// <param name="error">The cause, without keys or values.</param>
    public void OnFailed(string name, TimeSpan waited, string error) =>
        _aboveGroups.OnFailed(new(name, 0), isWrite: false, waited, error);

    /// <summary>A stored state could not be deserialized.</summary>
    /// <param name="name">The family.</param>
    /// <param name="state">The state's name and grain type, as a part of a sentence.</param>
    /// <param name="key">The key of its grain.</param>
    public void OnUnreadable(string name, string state, string key)
    {
        _unreadableGrains[name] = key.Length > MaxKeyLength ? $"{key[..MaxKeyLength]}…" : key;
        _unreadable.OnFailed(new(name, 0), isWrite: false, TimeSpan.Zero, state);
    }

    /// <summary>Adds what a request asks for.</summary>
    public async Task CompleteAsync(PeerRequest request, SiloReport report)
    {
        report.Serves = request.IsBrief && report.Facts.IsInService && Serves;
        report.Links.Add(links.Report(isComplete: request.WantsLinks));
        if (request is { IsBrief: true, Report.Length: 0 })
        {
            await Task.WhenAll(Features().Select(static feature => feature.RefreshAsync()))
                .CompletesWithinAsync(RefreshWait, settings.Time, CancellationToken.None);
            report.FailedCalls.Add(FailedCalls);
            report.Stall = stalls.Recent ?? "";
            var failing =
                from one in _aboveGroups.Report(static (_, _) => TimeSpan.Zero)
                select Finding.Degraded(
                    $"Calls of '{one.Family}' keep failing on {settings.Silo}. The last error: {one.Error}",
                    Remedies.CallsFail(settings.Silo)
                );
            report.Findings.Add(
                failing
                    .Concat(FindUnreadable())
                    .Append(FindOverload())
                    .Append(stalls.Finding)
                    .Concat(Features().SelectMany(static feature => feature.Find()))
                    .OfType<Finding>()
                    .Select(FindingsCodec.Encode)
            );
        }
    }

    private IEnumerable<Finding> FindUnreadable() =>
        from one in _unreadable.Report(static (_, _) => TimeSpan.Zero)
        let text = $"Reads of a {one.Error} in '{one.Family}' keep failing on {settings.Silo}, because it can't be deserialized."
        select Finding.Degraded(
            $"{text} The last one had the key {_unreadableGrains[one.Family]}.",
            Remedies.StateUnreadable(settings.Silo)
        ) with
        {
            WithoutKeys = text,
        };

    private Finding? FindOverload() =>
        overload.Read(settings.Clock.Now) is var (reads, writes, wait)
            ? Finding.Degraded(
                $"The silo {settings.Silo} is overloaded: its requests arrive faster than the cluster can do them. "
                    + (wait > TimeSpan.Zero ? $"They have waited in line for up to {wait.TotalSeconds:0} s. " : "")
                    + $"Rejected so far: {reads} reads and {writes} writes.",
                Remedies.Overloaded()
            )
            : null;
}
