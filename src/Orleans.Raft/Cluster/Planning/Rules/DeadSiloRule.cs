using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Records which silos are dead. A silo is dead when it has been down for <c>DeadAfter</c>, and either membership has
/// given it up too, or it reports its failure itself. The record lets a later leader continue the repairs at once. Messages
/// call such a silo "lost", because to users "dead" is the status in Orleans' membership.
/// </summary>
internal static class DeadSiloRule
{
    /// <summary>Adds the rule's steps.</summary>
    public static void Apply(PlanDraft draft)
    {
        foreach (var silo in draft.Silos)
        {
            if (silo is { Binding.IsDead: true, IsRunning: true })
            {
                Record(draft, silo, StepKind.Return, $"{silo.Name} has returned");
            }
            else if (silo is { IsDead: false, Seen.IsDown: true })
            {
                Judge(draft, silo);
            }
        }
    }

    private static void Judge(PlanDraft draft, PlannedSilo silo)
    {
        var seen = silo.Seen;
        var limit = draft.Settings.DeadAfter;
        var reason = seen.Report is null ? "it does not answer" : seen.Failure;
        if (seen.DownFor < limit)
        {
            draft.Hinder($"{silo.Name} is down ({reason}), and counts as lost after RaftOptions.DeadAfter, {limit}");
        }
        else if (seen is { Report: null, IsGone: false })
        {
            draft.Hinder($"{silo.Name} does not answer, but is not lost while Orleans' membership shows it as running");
        }
        else
        {
            silo.IsDead = Record(
                draft,
                silo,
                StepKind.Death,
                $"{silo.Name} is lost: it has been down for {limit} ({reason})"
            );
        }
    }

    private static bool Record(PlanDraft draft, PlannedSilo silo, StepKind kind, string reason) =>
        draft.Add(new(kind, reason) { Silo = silo.Name }, new CatalogStep.SetDead(silo.Name, kind is StepKind.Death));
}
