using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Orleans.Raft.Admin;

/// <summary>
/// Collects the cluster's state from all silos at once. It needs no leader and no majority, so it also works during the
/// outages that it is to show. A silo that does not answer delays it by about two seconds.
/// </summary>
internal sealed class ClusterReader(AdminSilo silo)
{
    private static readonly TimeSpan VoterTimeout = TimeSpan.FromSeconds(2);

    // Shown while the membership table does not answer.
    private volatile IReadOnlyList<RaftClusteringVoter> _lastVoters = [];

    public async Task<ClusterStatus> ReadStatusAsync(CancellationToken cancellationToken)
    {
        var serviceId = silo.Services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        try
        {
            return await ReadStartedAsync(serviceId, cancellationToken);
        }
        catch (RaftUnavailableException exception)
        {
            Finding starting = new(Verdict.Unavailable, exception.Message, "Start the silos that it waits for.");
            return new(serviceId, silo.Host.Silo, silo.Time.GetUtcNow(), [starting], GroupCounts.Of([]), [], [])
            {
                IsStarting = true,
            };
        }
    }

    public async Task<GroupView[]> ReadGroupsAsync(CancellationToken cancellationToken)
    {
        var survey = silo.Host.Opened.Survey;
        var surveying = survey.JudgeAnewAsync(cancellationToken);
        var groups = await silo.Management.GetGroupsAsync();
        var findings = await surveying;
        if (!groups.All(group => group.IsWhole))
        {
            // The first look did not wait for the silos that have now turned out to be silent.
            findings = await survey.JudgeAnewAsync(cancellationToken);
        }

        var stopped = findings.WithoutMajority.ToHashSet();
        return [.. groups.Select(group => ToView(group, stopped))];
    }

    /// <exception cref="AdminException">There is no such group.</exception>
    public async Task<GroupView> ReadGroupAsync(RaftGroupId id)
    {
        Require(id);
        var group = await silo.Management.GetGroupAsync(id.Name, id.Index);
        return ToView(group, [.. silo.Host.Opened.Survey.Judge().WithoutMajority]);
    }

    /// <exception cref="AdminException">There is no such silo.</exception>
    public async Task<SiloView> ReadSiloAsync(string name, CancellationToken cancellationToken)
    {
        var silos = (await ReadStartedAsync("", cancellationToken)).Silos;
        return Array.Find(silos, one => one.Name == name)
            ?? throw new AdminException(
                404,
                $"There is no silo '{name}'. A new silo must be started first, and names are case-sensitive. The silos "
                    + $"are {string.Join(", ", silos.Select(one => one.Name))}."
            );
    }

    /// <summary>The voters; null if the membership table does not answer, and empty without Raft clustering.</summary>
    public async Task<IReadOnlyList<RaftClusteringVoter>?> TryReadVotersAsync()
    {
        using var limit = new CancellationTokenSource(VoterTimeout, silo.Time);
        try
        {
            return _lastVoters = silo.Voters is { } voters ? await voters.GetVotersAsync(limit.Token) : [];
        }
        catch (Exception exception) when (exception is OperationCanceledException or OrleansException)
        {
            return null;
        }
    }

    /// <summary>The spares, best first; empty if the membership table does not answer, and without Raft clustering.</summary>
    public async Task<IReadOnlyList<RaftClusteringSpare>> ReadSparesAsync()
    {
        // A new leader of the voters needs a second to ask the candidates.
        using var limit = new CancellationTokenSource(VoterTimeout * 2, silo.Time);
        try
        {
            return silo.Voters is { } voters ? await voters.GetSparesAsync(limit.Token) : [];
        }
        catch (Exception exception) when (exception is OperationCanceledException or OrleansException)
        {
            return [];
        }
    }

    /// <summary>The groups of a family, in order.</summary>
    /// <exception cref="AdminException">There is no such family.</exception>
    public RaftGroupId[] FindFamily(string name) =>
        Known.Where(id => id.Name == name).OrderBy(id => id.Index).ToArray() is { Length: > 0 } found
            ? found
            : throw NotFound($"family '{name}'");

    /// <exception cref="AdminException">There is no such group.</exception>
    public RaftGroupId Require(RaftGroupId id) => silo.Host.TryFind(id, out _) ? id : throw NotFound($"group {id}");

    /// <summary>All groups that this silo knows.</summary>
    /// <exception cref="RaftUnavailableException">It has no catalog yet.</exception>
    public IEnumerable<RaftGroupId> Known =>
        silo.Host.Opened.Catalog.Current is null
            ? throw new RaftUnavailableException(
                $"The silo {silo.Host.Silo} does not know the cluster's groups yet. Try again, or ask another silo."
            )
            : silo.Host.Opened.Groups.All.Select(group => group.Descriptor.Id);

    private AdminException NotFound(string what)
    {
        var ranges = Known
            .GroupBy(id => id.Name)
            .OrderBy(family => family.Key, StringComparer.Ordinal)
            .Select(family => $"{family.Key}/0" + (family.Count() > 1 ? $" to {family.Key}/{family.Count() - 1}" : ""));
        return new AdminException(404, $"There is no {what}. The groups are {string.Join(", ", ranges)}.");
    }

    private GroupView ToView(RaftGroupStatus group, HashSet<RaftGroupId> stopped)
    {
        var id = new RaftGroupId(group.Name, group.Index);
        var members = silo.Host.TryFind(id, out var runtime) ? runtime.Descriptor.Members : [];
        long[] leaving = [.. members.Where(member => member.IsLeaving).Select(member => member.Replica.Value)];
        return GroupView.Of(group, leaving, stopped.Contains(id)) with { CanSplit = silo.Host.HasSlots(id.Name) };
    }

    private async Task<ClusterStatus> ReadStartedAsync(string serviceId, CancellationToken cancellationToken)
    {
        var (askGroups, askSilos) = (ReadGroupsAsync(cancellationToken), silo.Management.GetSilosAsync());
        var (askFigures, askVoters) = (silo.PollAsync<SiloFigures>(SiloTopic.Figures), TryReadVotersAsync());
        await Task.WhenAll(askGroups, askSilos, askFigures, askVoters);
        var (groups, (figures, silent), voters) = (await askGroups, await askFigures, await askVoters);
        var voting = (voters ?? _lastVoters).Select(voter => voter.Name).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var known = await askSilos;
        var absent = voting
            .Except(known.Select(one => one.Silo), StringComparer.OrdinalIgnoreCase)
            .Select(name => new RaftSiloStatus(name, null, nameof(SiloStatus.Dead), false, 0, 0, ""));
        var silos = known
            .Concat(absent)
            .Select(one => SiloView.Of(one, voting.Contains(one.Silo), figures.GetValueOrDefault(one.Silo)))
            .ToArray();
        var nonHolders = silo.Host.Opened.Survey.Judge().NonHolders;
        Finding[] findings =
        [
            .. Diagnosis.OfDamage(groups, silo.Host.Opened.Survey.Judge().Directories),
            .. silos.SelectMany(Diagnosis.OfSilo),
            .. Diagnosis.OfGroups(groups),
            .. Diagnosis.OfUnreported(silos.IntersectBy(silent, one => one.Name)),
            .. Diagnosis.OfFullQueues([.. figures.Values.SelectMany(one => one.FullQueues).Distinct()]),
            .. BackupRoutes.Diagnose(silo),
            .. voters is null ? [Diagnosis.OfSilentVoters(silos)] : Array.Empty<Finding>(),
            .. figures
                .Values.SelectMany(one => one.Troubles)
                .Select(text => new Finding(Verdict.Degraded, text, "See that silo's log.")),
            .. silos.IntersectBy(nonHolders, one => one.Name).Select(Diagnosis.OfNonHolder),
            .. silo.Host.GetHealth().FewCopies is { } few
                ?
                [
                    new Finding(
                        Verdict.Degraded,
                        $"{few}.",
                        "'orleans-raft autopilot plan' shows whether the autopilot will add the copies."
                    ),
                ]
                : Array.Empty<Finding>(),
        ];
        return new ClusterStatus(
            serviceId,
            silo.Host.Silo,
            silo.Time.GetUtcNow(),
            [.. findings.OrderByDescending(finding => finding.Severity)],
            GroupCounts.Of(groups),
            [.. groups.GroupBy(group => group.Family).Select(FamilyView.Of)],
            [.. silos.Select(one => one with { DrainEffect = DrainForecast.Describe(one, silos, groups) })]
        );
    }
}
