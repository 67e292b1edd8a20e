using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>Says what draining a silo would do.</summary>
internal static class DrainForecast
{
    /// <summary>The groups that would have fewer copies than configured, unless a silo that is no holder takes one.</summary>
    public static int CountLoss(SiloView silo, IReadOnlyList<SiloView> silos, IReadOnlyList<GroupView> groups) =>
        FindHomeless(silo, silos, groups)
            .Count(group => group.Replicas.Count(one => !one.IsLeaving) <= group.Configured);

    public static string Describe(SiloView silo, IReadOnlyList<SiloView> silos, IReadOnlyList<GroupView> groups)
    {
        var held = groups.Where(group => group.On(silo.Name) is { IsLeaving: false }).ToArray();
        var leaving = groups.Count(group => group.On(silo.Name) is { IsLeaving: true });
        var others = silos.Where(other => other != silo && other.State is SiloState.Live).ToArray();
        var homeless = FindHomeless(silo, silos, groups).ToArray();
        var moved = held.Length - homeless.Length;
        var hasSpare = homeless.Any(group => others.Any(other => group.On(other.Name) is null));
        string?[] parts =
        [
            silo.IsHolder
                ? $"{silo.Name} stops being a holder."
                : $"{silo.Name} has {MessageText.Count(held.Length + leaving, "replica")}.",
            leaving == 0 ? null : $"It is already giving up {MessageText.Count(leaving, "replica")}.",
            moved == 0 ? null : $"{MessageText.Count(moved, "replica")} will move to other holders.",
            homeless.Length == 0 ? null
            : hasSpare
                ? $"Warning: no running holder can take {MessageText.Count(homeless.Length, "replica")}. Each will move to "
                    + "a silo that is not a holder, or be deleted if there is none."
            : $"Warning: no running silo can take {MessageText.Count(homeless.Length, "replica")}. Each will be deleted, and "
                + "its group will have one copy fewer. To keep all copies, add a silo first.",
        ];
        return string.Join(' ', parts.OfType<string>());
    }

    private static IEnumerable<GroupView> FindHomeless(
        SiloView silo,
        IReadOnlyList<SiloView> silos,
        IReadOnlyList<GroupView> groups
    ) =>
        groups.Where(group =>
            group.On(silo.Name) is { IsLeaving: false }
            && !silos.Any(other => other is { State: SiloState.Live, IsHolder: true } && group.On(other.Name) is null)
        );
}
