using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Asks the cluster for what <see cref="DepartureRules"/> decides by. Nothing is cached: the silo before this one in a
/// rolling restart may have stopped a moment ago.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="control">Reads the catalog.</param>
/// <param name="roster">Knows the silos' holder settings.</param>
/// <param name="members">Knows which silos run.</param>
/// <param name="peers">Asks them.</param>
internal sealed class DepartureChecks(
    RaftSiloSettings settings,
    ControlGroup control,
    SiloRoster roster,
    IClusterMembers members,
    PeerClient peers
)
{
    /// <summary>Why a silo can't be stopped now.</summary>
    public Task<DepartureAnswer> WhyNotStopAsync(string silo, CancellationToken cancellationToken) =>
        JudgeAsync(
            silo,
            (catalog, seen, plain) => DepartureRules.WhyNotStop(catalog, seen, silo, plain.Contains),
            cancellationToken
        );

    /// <summary>Why a silo can't be removed for good.</summary>
    public Task<DepartureAnswer> WhyNotRemoveAsync(string silo, CancellationToken cancellationToken) =>
        JudgeAsync(silo, (catalog, seen, _) => DepartureRules.WhyNotRemove(catalog, seen, silo), cancellationToken);

    private async Task<DepartureAnswer> JudgeAsync(
        string silo,
        Func<Catalog, Observations, HashSet<string>, IEnumerable<string>> judge,
        CancellationToken cancellationToken
    )
    {
        if (await TryReadAsync(cancellationToken) is not { } catalog)
        {
            return new([$"{CatalogGroups.MetaId} does not answer, so it is unknown where the replicas are"]);
        }

        var names = (members.Others ?? []).Append(settings.Silo).ToArray();
        if (catalog.BindingOf(silo) is null && !names.Contains(silo) && !members.IsDead(silo))
        {
            // A misspelled name must not be taken for a silo that has nothing.
            return new(["the cluster knows no silo of that name. Names are case-sensitive"]);
        }

        var answers = await Task.WhenAll(
                names.Select(name => peers.AskAsync(name, new PeerRequest { Report = "", IsBrief = true }))
            )
            .WaitAsync(cancellationToken);
        var found = names
            .Zip(answers)
            .Where(static one => one.Second is not null)
            .ToDictionary(static one => one.First, static one => one.Second!, StringComparer.Ordinal);
        var seen = found.ToDictionary(
            static one => one.Key,
            static one => new SiloObservation(one.Value.Report, IsGone: false),
            StringComparer.Ordinal
        );
        var plain = names.Except(found.Keys).Where(members.IsActive).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var observations = new Observations(seen);
        return new(
            [.. judge(roster.WithHolderSettings(catalog, found), observations, plain)],
            DepartureRules.Remark(catalog, observations, silo)
        );
    }

    // Probes allow less time than a request may take.
    private async Task<Catalog?> TryReadAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(PeerClient.Timeout, settings.Time);
        using var both = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return await control.TryReadAsync(both.Token);
        }
        catch (Exception) when (timeout.IsCancellationRequested)
        {
            return null;
        }
    }
}

/// <summary>Whether a silo can go.</summary>
/// <param name="Reasons">Why it can't; empty if it can.</param>
/// <param name="Remark">A sentence to append if it can, with a leading space; empty if there is none.</param>
internal sealed record DepartureAnswer(string[] Reasons, string Remark = "");
