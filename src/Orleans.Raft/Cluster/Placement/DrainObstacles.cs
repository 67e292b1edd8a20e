using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// What keeps a silo's replicas from leaving (docs/safety/liveness.md#drains). A replica leaves only when its successor
/// and a majority of the replicas that stay answer. They don't if their silo is down, or if the silo runs and its
/// report shows that the replica has stopped.
/// </summary>
/// <param name="isDown">Whether a silo is down.</param>
internal sealed class DrainObstacles(Func<string, bool> isDown)
{
    private readonly SortedSet<string> _down = new(StringComparer.Ordinal);
    private readonly List<(RaftGroupId Group, string Silo, string State)> _stopped = [];

    public bool IsEmpty => _down.Count == 0 && _stopped.Count == 0;

    /// <summary>Adds what one group's move has to wait for.</summary>
    /// <param name="group">The group, with its replicas' reports.</param>
    /// <param name="staying">The silos of the replicas that it has after the move.</param>
    /// <param name="coming">Those of them that don't vote yet.</param>
    public void Check(PlannedGroup group, string[] staying, IEnumerable<string> coming)
    {
        var awaited = ClusterPlanner.FindAwaited(staying, coming, silo =>
            isDown(silo) || WhyStopped(group, silo) is not null
        );
        foreach (var silo in awaited)
        {
            if (!isDown(silo) && WhyStopped(group, silo) is { } state)
            {
                _stopped.Add((group.Id, silo, state));
            }
            else
            {
                _down.Add(silo);
            }
        }
    }

    /// <summary>A clause such as "s1 is down and the replica of orders/3 on s2 has faulted".</summary>
    public string Describe()
    {
        var clauses = new List<string>();
        if (_down.Count > 0)
        {
            clauses.Add($"{MessageText.List(_down)} {(_down.Count == 1 ? "is" : "are")} down");
        }

        if (_stopped is [var (group, silo, state), ..])
        {
            var others = _stopped.Count > 1 ? $" (one of {_stopped.Count} that have stopped)" : "";
            clauses.Add($"the replica of {group} on {silo} {state}{others}");
        }

        return string.Join(" and ", clauses);
    }

    /// <summary>What the operator can do, in whole sentences.</summary>
    public string DescribeRemedy()
    {
        var sentences = new List<string>();
        if (_down.Count > 0)
        {
            sentences.Add("Start what is down, or remove it first if it is gone for good.");
        }

        if (_stopped is [var (group, silo, _), ..])
        {
            sentences.Add(
                $"Restart {silo}, or re-create its replica with 'orleans-raft group rebuild {group} {silo}'. "
                    + "'orleans-raft status' shows each stopped replica and its cause."
            );
        }

        return string.Join(' ', sentences);
    }

    // Null if the silo's replica runs, or if nothing is known against it.
    private static string? WhyStopped(PlannedGroup group, string silo)
    {
        var replica = Array.Find(group.Replicas, one => one.Silo.Name == silo && !one.Placed.IsLeaving);
        if (replica is { Report.Fault: { Length: > 0 } fault })
        {
            return fault == WireTexts.Hangs ? "hangs" : "has faulted";
        }

        // Without a leader's report, the group may be newer than the reports.
        var isExpected =
            group.Leader is not null && replica is { IsVoter: true, Silo.Seen.Condition: SiloCondition.Running };
        return isExpected && replica!.Report is null ? "is not running" : null;
    }
}
