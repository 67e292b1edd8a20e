using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>Says since when a silo is down, and when the autopilot will replace its replicas.</summary>
internal static class ReplacementForecast
{
    /// <summary>Completes the view of a silo that is down; others are returned as they are.</summary>
    /// <param name="silo">The silo.</param>
    /// <param name="absence">Its absence; null if no silo has noticed one.</param>
    /// <param name="silos">All silos.</param>
    /// <param name="groups">All groups.</param>
    /// <param name="settings">The autopilot's settings.</param>
    /// <param name="now">The present time.</param>
    public static SiloView Complete(
        SiloView silo,
        Absence? absence,
        SiloView[] silos,
        GroupView[] groups,
        PlacementSettings settings,
        DateTimeOffset now
    )
    {
        if (silo.State is not (SiloState.Dead or SiloState.Suspect))
        {
            return silo;
        }

        var held = groups.Where(group => group.On(silo.Name) is not null).ToArray();
        var holders = silos.Where(one => one is { IsHolder: true, State: SiloState.Live }).ToArray();
        var left = settings.DeadAfter - TimeSpan.FromSeconds(absence?.CountedSeconds ?? 0);
        var (text, at) = held switch
        {
            [] => (null, null),
            _ when groups.Any(group => group is { Family: "$meta", Health: GroupHealth.Unavailable })
                    || held.All(group => group.Health is GroupHealth.Unavailable) => (
                "Its replicas cannot be replaced while a majority is missing.",
                null
            ),
            _ when !settings.IsOn => ("Its replicas are not replaced, because the autopilot is not on.", null),
            _ when !held.Any(group =>
                    holders.Any(holder =>
                        group.On(holder.Name) is not { IsLeaving: false } || group.On(silo.Name)!.IsLeaving
                    )
                ) => ("Its replicas cannot be replaced, because no other holder runs that could take them.", null),
            _ when silo.IsLost || held.Any(group => group.On(silo.Name)!.IsLeaving) => (
                "Its replicas are being replaced.",
                null
            ),
            _ => Scheduled(left > TimeSpan.Zero ? left : TimeSpan.Zero, now),
        };
        return silo with { DownSince = absence?.Since, Replacement = text, ReplacementAt = at };
    }

    private static (string? Text, DateTimeOffset? At) Scheduled(TimeSpan left, DateTimeOffset now)
    {
        var span =
            left.TotalSeconds < 120
                ? MessageText.Count((int)Math.Ceiling(left.TotalSeconds), "second")
                : MessageText.Count((int)Math.Ceiling(left.TotalMinutes), "minute");
        return ($"Unless it returns, its replicas are replaced in about {span}.", now + left);
    }
}
