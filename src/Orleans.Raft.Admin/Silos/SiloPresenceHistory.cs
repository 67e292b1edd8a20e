namespace Orleans.Raft.Admin;

/// <summary>A silo has left the cluster, or has returned to it.</summary>
/// <param name="Time">When it was first noticed.</param>
/// <param name="Silo">Its name.</param>
/// <param name="Address">The process that it concerns, which identifies the event on all silos.</param>
/// <param name="IsReturn">True if it has returned.</param>
/// <param name="Reason">What has happened, as a clause.</param>
internal sealed record SiloEvent(DateTimeOffset Time, string Silo, string Address, bool IsReturn, string Reason);

/// <summary>A silo has become the leader of groups.</summary>
/// <param name="Time">When it noticed that, which is within ten seconds.</param>
/// <param name="Reason">What has happened, as a clause.</param>
internal sealed record LeadEvent(DateTimeOffset Time, string Reason)
{
    /// <summary>The silo has only taken its share of the leaders.</summary>
    public bool IsRoutine { get; init; }
}

/// <summary>How long a silo has been down.</summary>
/// <param name="Since">When it was first found down.</param>
/// <param name="CountedSeconds">The part of that time that counts towards <c>RaftOptions.DeadAfter</c>.</param>
internal sealed record Absence(DateTimeOffset Since, double CountedSeconds);

/// <summary>What one silo has seen of the others since it started.</summary>
internal sealed record SiloPresenceHistory(SiloEvent[] Events, Dictionary<string, Absence> Absent)
{
    /// <summary>The latest times at which it has become the leader of groups.</summary>
    public LeadEvent[] Leads { get; init; } = [];

    /// <summary>What several silos have seen together: each event once and in order, and the longest absences.</summary>
    public static SiloPresenceHistory Merge(IReadOnlyCollection<SiloPresenceHistory> all) =>
        new(
            InOrder([
                .. all.SelectMany(one => one.Events)
                    .OrderBy(one => one.Time)
                    .DistinctBy(one => (one.Address, one.IsReturn)),
            ]),
            all.SelectMany(one => one.Absent)
                .GroupBy(one => one.Key, one => one.Value)
                .ToDictionary(
                    same => same.Key,
                    same => new Absence(same.Min(one => one.Since), same.Max(one => one.CountedSeconds))
                )
        )
        {
            Leads = [.. all.SelectMany(one => one.Leads)],
        };

    // Without a majority of the voters, a process is declared dead only when its successor joins. Different silos may
    // notice the two, in either order.
    private static SiloEvent[] InOrder(SiloEvent[] events) =>
        [
            .. events
                .Select(one =>
                    one with
                    {
                        Time = events
                            .Where(later => later.Silo == one.Silo && GenerationOf(later) > GenerationOf(one))
                            .Append(one)
                            .Min(static later => later.Time),
                    }
                )
                .OrderBy(static one => (one.Time, GenerationOf(one), !one.IsReturn)),
        ];

    private static int GenerationOf(SiloEvent one) => SiloAddress.FromParsableString(one.Address).Generation;
}
