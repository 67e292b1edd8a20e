namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Decides whether a silo may be evicted (docs/safety/voters.md#evictions). Orleans assumes that a wrong eviction
/// costs only a restart. Here the evicted silo exits with its replicas and its vote, so a wrong one can take a majority
/// away, or pass the load that silenced one silo on to the next.
/// </summary>
internal static class EvictionRules
{
    /// <summary>The silence after which a doubtful eviction is allowed, as it is with Orleans' own defaults.</summary>
    public static readonly TimeSpan LongSilence = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan Lately = TimeSpan.FromMinutes(5);

    /// <summary>Why the eviction has to wait; null if it may proceed.</summary>
    public static EvictionDelayReason? Judge(EvictionFacts facts)
    {
        var contact = facts.SiloContact;
        var answers = facts.Heard.Any(voter => IsOn(voter, facts.Target));

        // The table lists replicas that do not vote yet. If it has long worked without the target, it does not need it.
        if (TableNeeds(facts) && (answers || facts.SuspectedFor < LongSilence))
        {
            return EvictionDelayReason.TableNeedsIt;
        }

        // A firewall can reset connections too, and only a voter has a second port that would show it.
        var hasCrashed =
            contact.WasClosed
            && !answers
            && (
                facts.Table.Voters.Values.Any(voter => IsOn(voter, facts.Target))
                || JudgeLoss(facts) is not EvictionDelayReason.GroupNeedsIt
            );
        if (facts.EvictAfter is null || hasCrashed)
        {
            return null;
        }

        if (contact.Silence < facts.EvictAfter)
        {
            return EvictionDelayReason.RecentlyHeard;
        }

        if (contact.IsOpen && facts.MayBeDebugged)
        {
            return EvictionDelayReason.Breakpoint;
        }

        if (contact.Silence >= LongSilence)
        {
            return null;
        }

        // After a network fault, the voters' links are back long before TCP resends on Orleans' connections.
        if (answers)
        {
            return EvictionDelayReason.VoterAnswers;
        }

        return contact.IsOpen ? JudgeLoss(facts) : null;
    }

    /// <summary>
    /// Whether a write of another silo's row has to pass <see cref="Judge"/>. All do, whatever suspicions they list,
    /// except for the ends that are known not to come from probes.
    /// </summary>
    /// <param name="written">The new row. An eviction flag has been judged before it was set.</param>
    /// <param name="isPredecessor">The silo had the writer's address before it, so it no longer runs.</param>
    /// <param name="isRequested">The application has just called <c>TryKill</c> for the silo.</param>
    public static bool IsJudged(SiloRow written, bool isPredecessor, bool isRequested) =>
        !written.IsMarked && !(written.Status == SiloRow.Dead && (isPredecessor || isRequested));

    /// <summary>
    /// Whether most voters have no active silo, as after a power cut. Only then may a joining silo evict: otherwise a
    /// newcomer behind a firewall would evict a healthy cluster.
    /// </summary>
    public static bool IsRestarting(TableView table) =>
        2
            * table.Voters.Values.Count(voter =>
                Living(table).Any(row => row.Status == (int)SiloStatus.Active && IsOn(voter, row))
            )
        < table.Voters.Count;

    private static bool TableNeeds(EvictionFacts facts)
    {
        var table = facts.Table;
        var target = facts.Target;
        var left = facts.Heard.Count(voter =>
            !IsOn(voter, target) && table.Rows.GetValueOrDefault(voter.OwnSilo) is not { HasEnded: true }
        );
        return table.Voters.Values.Any(voter => IsOn(voter, target)) && left < Majority(table.Voters.Count);
    }

    private static EvictionDelayReason? JudgeLoss(EvictionFacts facts)
    {
        var living = Living(facts.Table).Select(static row => row.SiloName).ToHashSet();
        var evicted = facts
            .Table.Rows.Values.Where(row => row.WasEvicted && !living.Contains(row.SiloName))
            .Where(row => facts.Now.UtcTicks - row.LastKnown < Lately.Ticks)
            .DistinctBy(static row => row.SiloName)
            .Count();
        var remaining = Living(facts.Table)
            .Where(row => row.Silo != facts.Target.Silo && !facts.Silent.Contains(row.Silo))
            .Select(static row => row.SiloName)
            .ToHashSet();
        if (facts.Groups.Any(NeedsTarget))
        {
            return EvictionDelayReason.GroupNeedsIt;
        }

        return 3 * evicted >= evicted + living.Count ? EvictionDelayReason.TooManyEvicted : null;

        // A group of one or two replicas tolerates no loss, and would delay every eviction.
        bool NeedsTarget(string[] silos) =>
            silos.Length >= 3
            && silos.Contains(facts.Target.SiloName)
            && silos.Count(remaining.Contains) < Majority(silos.Length);
    }

    private static int Majority(int count) => (count / 2) + 1;

    private static IEnumerable<SiloRow> Living(TableView table) => table.Rows.Values.Where(static row => !row.HasEnded);

    private static bool IsOn(VoterBinding voter, SiloRow row) =>
        voter.OwnSilo.Length > 0
            ? voter.OwnSilo == row.Silo
            : string.Equals(voter.Name, row.SiloName, StringComparison.OrdinalIgnoreCase);
}
