using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Lets each family's replication factor follow the configuration, and its groups follow the factor.</summary>
internal static class ReplicationFactorRules
{
    /// <summary>
    /// Records a factor on which all holders agree. The step waits until every silo with replicas is settled or dead, so
    /// a rolling restart that is rolled back changes nothing.
    /// </summary>
    public static void FollowConfiguration(PlanDraft draft)
    {
        foreach (var target in draft.Targets.ToArray())
        {
            var configured = draft
                .Silos.Where(silo =>
                    silo is { IsHolder: true, IsDead: false } && silo.Facts?.Factors.ContainsKey(target.Family) is true
                )
                .GroupBy(silo => silo.Facts!.Factors[target.Family], static silo => silo.Name)
                .ToArray();
            if (configured.Length > 1)
            {
                var values = configured.Select(static same => $"{same.Key} on {string.Join(", ", same)}");
                draft.Hinder(
                    $"the ReplicationFactor of {target.Family} stays {target.Factor} until all holders have the same: it "
                        + $"is {string.Join("; ", values)}"
                );
            }
            else if (configured is [{ Key: var factor }] && factor != target.Factor)
            {
                var reason =
                    $"the ReplicationFactor of {target.Family} changes from {target.Factor} to {factor}, as all holders are configured";
                draft.SetFactor(target, factor, reason);
            }
        }
    }

    /// <summary>Adds replicas to groups that have too few.</summary>
    public static void Grow(PlanDraft draft)
    {
        // Such a silo removes each of its replicas and then adds it again.
        var restoring = draft.Silos.FirstOrDefault(static silo => silo.Facts is { IsRestoring: true });
        foreach (
            var group in draft.Groups.Where(group =>
                group is { IsOpen: true, IsMoving: false } && group.Staying.Length < draft.WantedBy(group)
            )
        )
        {
            string? obstacle;
            if (group.Placement.IsPinned)
            {
                obstacle = $"they were placed by hand. {Remedies.Pinned().Clause}";
            }
            else if (restoring is not null)
            {
                obstacle = $"{restoring.Name} is replacing the replicas of its restored directory";
            }
            else
            {
                obstacle = Grow(draft, group);
            }

            // The status reports the control group's spare replicas as missing while a holder is free, and refers to
            // the plan for the cause.
            var due = ReplicaTargetChoice.FreeHolders(draft, group).Any()
                ? draft.WantedBy(group)
                : draft.FactorOf(group);
            if (obstacle is not null && group.Staying.Length < due)
            {
                draft.Hinder($"only {group.Staying.Length} of {due} replicas exist: {obstacle}", group.Id);
            }
        }
    }

    /// <summary>Removes replicas after the factor was lowered: first where a zone or a silo has the most.</summary>
    public static void Shrink(PlanDraft draft)
    {
        foreach (var group in draft.Groups.Where(group => group.IsAtEase && draft.HasSurplus(group)))
        {
            var kept = group.Staying.ToList();
            var factor = draft.WantedBy(group);
            while (kept.Count > factor)
            {
                kept.Remove(
                    kept.MaxBy(silo =>
                        (
                            !silo.IsHolder,
                            silo.CountInZone(kept, silo),
                            silo.IsFull,
                            silo.LoadOf(group.Family),
                            silo != group.Leader
                        )
                    )!
                );
            }

            draft.Move(StepKind.Shrink, group, [], [.. group.Staying.Except(kept)], $"it needs only {factor} replicas");
        }
    }

    // Returns the obstacle, if any.
    private static string? Grow(PlanDraft draft, PlannedGroup group)
    {
        var added = new List<PlannedSilo>();
        var wanted = draft.WantedBy(group);
        var choice = default(ReplicaTargetChoice);
        var down = Array.FindAll(group.Staying, static silo => silo.Seen.IsDown);
        while (group.Staying.Length + added.Count < wanted)
        {
            // Otherwise no holder would be left to replace that silo, and its replica would raise the majority for good.
            if (
                down is [var first, ..]
                && ReplicaTargetChoice.FreeHolders(draft, group).Count() - added.Count is > 0 and var free
                && free <= down.Length
            )
            {
                choice = new(null, $"the last free holder may have to replace {first.Name}, which is down");
                break;
            }

            choice = ReplicaTargetChoice.For(draft, StepKind.Grow, group, [.. group.Staying, .. added]);
            if (choice.Silo is null)
            {
                break;
            }

            added.Add(choice.Silo);
        }

        // Two replicas survive no more failures than one, and need both silos to run.
        var isPair = group.Staying.Length + added.Count == 2 && wanted > 2;
        if (added.Count == 0 || isPair)
        {
            return added.Count > 0 && choice.IsExhausted
                ? "a second replica would make the group less available. Start a third holder"
                : choice.Obstacle;
        }

        draft.Move(StepKind.Grow, group, [.. added], [], $"it has {group.Staying.Length} of {wanted} replicas");
        return null;
    }
}
