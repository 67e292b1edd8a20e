using System.Collections.Immutable;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Raft.Wire;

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
            var upgrade = silo.Local.Opened.Upgrade.ReadAsync(silo.Local.Opened.Catalog.Current);
            var status = await ReadStartedAsync(serviceId, cancellationToken);
            return status with
            {
                Silos =
                [
                    .. status.Silos.Where(one =>
                        !HasLeft(one) || status.Problems.Any(problem => problem.Silo == one.Name)
                    ),
                ],
                Upgrade = await upgrade,
                Activations = SingleActivationStatus.FindObstacle(silo.Services),
                AutopilotPausedUntil = silo.Local.PausedUntil,
            };
        }
        catch (RaftUnavailableException exception)
        {
            var starting = DescribeStart(exception.Message);
            return new(serviceId, silo.Local.Silo, silo.Time.GetUtcNow(), [starting], GroupCounts.Of([]), [], [])
            {
                IsStarting = true,
            };
        }
    }

    public async Task<GroupView[]> ReadGroupsAsync(CancellationToken cancellationToken) =>
        (await SurveyAsync(cancellationToken)).Groups;

    /// <summary>Fails at once where a request for the catalog would only time out.</summary>
    /// <exception cref="AdminException">The catalog has no majority.</exception>
    public async Task RequireCatalogAsync(CancellationToken cancellationToken)
    {
        var findings = await silo.Local.Opened.Survey.JudgeAfterRoundAsync(cancellationToken);
        var input = silo.Local.HealthInputOf(findings);
        if (findings.IsCatalogStopped || Outages.OfCatalog(findings, input.Voters) is not null)
        {
            var remedy = input.Precondition;
            throw new AdminException(503, $"The catalog has no majority, so nothing was changed. {remedy}");
        }
    }

    /// <exception cref="AdminException">There is no such group.</exception>
    public async Task<GroupView> ReadGroupAsync(RaftGroupId id)
    {
        Require(id);
        var group = await silo.Management.GetGroupAsync(id.Name, id.Index);
        return ViewsBy(silo.Local.Opened.Survey.Judge())(group);
    }

    /// <summary>One silo, with what draining it would do.</summary>
    /// <exception cref="AdminException">There is no such silo.</exception>
    public async Task<SiloView> ReadSiloAsync(string name, CancellationToken cancellationToken)
    {
        var silos = (await ReadStartedAsync("", cancellationToken)).Silos;
        return WithDrain(FindSilo(silos, name), silos);
    }

    /// <summary>What adding a silo would do. It throws what that request would throw.</summary>
    public async Task<string> ForecastAdditionAsync(string name, CancellationToken cancellationToken)
    {
        var silos = (await ReadStartedAsync("", cancellationToken)).Silos;
        var added = FindSilo(silos, name);
        await RequireCatalogAsync(cancellationToken);
        var catalog = await silo.Local.Opened.Control.ReadAsync(cancellationToken);
        var after = silo.Local.Opened.Requests.PreviewAdmit(catalog, name);
        return new SiloForecast(catalog, after, silos).DescribeAddition(added);
    }

    /// <summary>The links of each silo that answers.</summary>
    public async Task<LinkView[]> ReadLinksAsync()
    {
        var raft = silo.Local.Opened;
        var answers = await Task.WhenAll(
            (raft.Catalog.Current?.Silos ?? []).Select(one =>
                raft.Peers.AskAsync(
                    one.Silo,
                    new PeerRequest
                    {
                        Report = CatalogGroups.MetaId.ToString(),
                        IsBrief = true,
                        WantsLinks = true,
                    }
                )
            )
        );
        return
        [
            .. from report in answers.Select(answer => answer?.Report).OfType<SiloReport>()
            from link in report.Links
            select LinkView.Of(report.Silo, link),
        ];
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

    /// <summary>
    /// The spares, best first; null if the membership table does not answer, and empty without Raft clustering.
    /// </summary>
    public async Task<IReadOnlyList<RaftClusteringSpare>?> TryReadSparesAsync()
    {
        // A new leader of the voters needs a second to ask the eligible silos.
        using var limit = new CancellationTokenSource(VoterTimeout * 2, silo.Time);
        try
        {
            var spares = silo.Voters is { } voters ? await voters.GetSparesAsync(limit.Token) : [];
            return [.. spares.Where(spare => spare.IsRunning || !WasRemoved(spare.Name))];
        }
        catch (Exception exception) when (exception is OperationCanceledException or OrleansException)
        {
            return null;
        }
    }

    /// <summary>The groups of a family, in order.</summary>
    /// <exception cref="AdminException">There is no such family.</exception>
    public RaftGroupId[] FindFamily(string name) =>
        Known.Where(id => id.Name == name).OrderBy(id => id.Index).ToArray() is { Length: > 0 } found
            ? found
            : throw NotFound($"family '{name}'");

    /// <exception cref="AdminException">There is no such group.</exception>
    public RaftGroupId Require(RaftGroupId id) => silo.Local.TryFind(id, out _) ? id : throw NotFound($"group {id}");

    /// <summary>All groups that this silo knows.</summary>
    /// <exception cref="RaftUnavailableException">It has no catalog yet.</exception>
    public IEnumerable<RaftGroupId> Known =>
        silo.Local.Opened.Catalog.Current is null
            ? throw new RaftUnavailableException(
                $"The silo {silo.Local.Silo} does not know the cluster's groups yet. Try again, or ask another silo."
            )
            : silo.Local.Opened.Groups.All.Select(group => group.Descriptor.Id);

    /// <summary>
    /// Updates a survey with the groups' own reports, so that the health status agrees with the table beside it.
    /// </summary>
    public static ReplicaFindings WithGroups(ReplicaFindings copies, GroupView[] groups)
    {
        return copies with
        {
            WithoutMajority = [.. IdsOf(group => group.Health is GroupHealth.Unavailable).Except(copies.Unwritable)],
            UnderReplicated = IdsOf(group => group is { Health: GroupHealth.UnderReplicated, LacksWorkingCopy: true }),
            Leaderless = IdsOf(group => group is { Leader: null, Health: < GroupHealth.Unregistered }),
        };

        ImmutableArray<RaftGroupId> IdsOf(Func<GroupView, bool> isChosen) =>
            [.. groups.Where(isChosen).Select(group => new RaftGroupId(group.Family, group.Index))];
    }

    private static SiloView FindSilo(SiloView[] silos, string name) =>
        Array.Find(silos, one => one.Name == name)
        ?? throw new AdminException(
            404,
            $"There is no silo '{name}'. A new silo must be started first, and names are case-sensitive. The silos "
                + $"are {string.Join(", ", silos.Select(one => one.Name))}."
        );

    private AdminException NotFound(string what)
    {
        var ranges = Known
            .GroupBy(id => id.Name)
            .OrderBy(family => family.Key, StringComparer.Ordinal)
            .Select(family => $"{family.Key}/0" + (family.Count() > 1 ? $" to {family.Key}/{family.Count() - 1}" : ""));
        return new AdminException(404, $"There is no {what}. The groups are {string.Join(", ", ranges)}.");
    }

    // A group's replicas don't know what their silos' disks are like, so the survey adds that.
    private Func<RaftGroupStatus, GroupView> ViewsBy(ReplicaFindings findings)
    {
        var stopped = findings.WithoutMajority.ToHashSet();
        var unwritable = findings.Unwritable.ToHashSet();
        var unregistered = findings.Unregistered.ToHashSet();
        var seen = silo.Local.Opened.Survey.Seen;
        var requests = silo.Local.Opened.Requests;
        var missing = requests.Missing;
        var unsplittable = seen
            .Silos.Values.SelectMany(one => one.Report?.Facts?.Splitting ?? [])
            .Where(family => family.Value.Refusal.Length > 0)
            .Select(family => family.Key)
            .ToHashSet(StringComparer.Ordinal);
        return group =>
        {
            var id = new RaftGroupId(group.Name, group.Index);
            var members = silo.Local.TryFind(id, out var runtime) ? runtime.Descriptor.Members : [];
            long[] leaving = [.. members.Where(member => member.IsLeaving).Select(member => member.Replica.Value)];
            var view = GroupView.Of(group, leaving, stopped.Contains(id) || unwritable.Contains(id), name =>
                ReplicaFindings.WhyNotWriting(seen[name].Report?.Facts) is null
            );
            var health = view.Health;
            if (unregistered.Contains(id) && view.Leader is null)
            {
                health = GroupHealth.Unregistered;
            }
            else if (health < GroupHealth.UnderReplicated && missing?.IsShort(id) is true)
            {
                health = GroupHealth.UnderReplicated;
            }

            return view with
            {
                CanSplit = silo.Local.HasSlots(id.Name) && !unsplittable.Contains(id.Name),
                Health = health,
                Configured = missing?.Catalog.PlacementOf(id) is null
                    ? 0
                    : ClusterPlanner.ConfiguredFor(missing.Catalog, id, requests.FactorOf),
            };
        };
    }

    private bool WasRemoved(string name) =>
        silo.Local.Opened.Catalog.Current?.Silos.Any(one =>
            one is { IsRetired: true, IsGone: false } && one.Silo.Equals(name, StringComparison.OrdinalIgnoreCase)
        )
            is true;

    // The catalog remembers a removed silo, so that it is no holder if it returns.
    private bool HasLeft(SiloView one) =>
        one is { State: SiloState.Dead or SiloState.Suspect, Replicas: 0, IsVoter: false } && WasRemoved(one.Name);

    private Finding DescribeStart(string reason)
    {
        var health = silo.Local.GetHealth();
        var name = silo.Local.Silo;
        var voters = health.Voters;
        if (health.RejectingVoters.Count > 0 && silo.Services.GetService<ClusteringNode>() is { HasTable: false })
        {
            return Diagnosis.OfRejections(health.RejectingVoters, isShutOut: true);
        }

        if (Outages.OfControl(ReplicaFindings.None, voters) is { } remedy)
        {
            (string Text, Func<SurveyedSilo, bool> Has)[] conditions =
            [
                ("Not running", one => one is { IsRunning: false, MayRun: false }),
                ("Not answering", one => one.MayRun),
                ("Running with an empty data directory", one => one.IsEmpty && !voters!.IsFirstStart),
                ("Running without its folder clustering", one =>
                    one is { IsRunning: true, IsEmpty: false, HasTable: false } && !voters!.IsFirstStart
                ),
            ];
            var details =
                from kind in conditions
                let names = voters!.Voters.Where(kind.Has).Select(one => one.Name).ToArray()
                where names.Length > 0
                select $" {kind.Text}: {string.Join(", ", names)}.";
            var table = voters!.IsFirstStart ? "the first start of the membership table" : "a majority of the voters";
            return Finding.Unavailable($"The silo {name} waits for {table}.{string.Concat(details)}", remedy);
        }

        // A silo that has no voter of its own knows only its connections to the voters.
        if (silo.Services.GetService<ClusteringNode>() is { HasTable: false } node)
        {
            var away = node
                .Links.All.Where(link => link.Peer is null)
                .Select(link => link.Name)
                .Order(StringComparer.Ordinal);
            return Waiting($"The silo {name} waits for the membership table. {node.DescribeWaiting()}", [.. away]);
        }

        return Waiting(reason, [.. silo.Local.AbsentFounders]);

        Finding Waiting(string message, string[] absent) =>
            Finding.Unavailable(
                message,
                absent.Length > 0 ? Remedies.StartSilos(string.Join(", ", absent)) : Remedies.SiloStarting(name)
            );
    }

    private async Task<(GroupView[] Groups, ReplicaFindings Findings)> SurveyAsync(CancellationToken cancellationToken)
    {
        var surveying = silo.Local.Opened.Survey.JudgeAfterRoundAsync(cancellationToken);
        var groups = await silo.Management.GetGroupsAsync();
        var findings = await surveying;
        return ([.. groups.Select(ViewsBy(findings))], findings);
    }

    private async Task<ClusterStatus> ReadStartedAsync(string serviceId, CancellationToken cancellationToken)
    {
        var askGroups = SurveyAsync(cancellationToken);
        var askSilos = silo.Management.GetSilosAsync();
        var askFigures = silo.AskAllAsync<SiloStatistics>(AdminRequestKind.Figures);
        var askVoters = TryReadVotersAsync();
        var askComings = silo.ReadComingsAsync();
        await Task.WhenAll(askGroups, askSilos, askFigures, askVoters, askComings);
        var (groups, copies) = await askGroups;
        var figures = await askFigures;
        var voters = await askVoters;
        var health = silo.Local.Judge(WithGroups(copies, groups));
        var survey = voters is null ? health.Voters : null;
        var voting = (
            survey?.Voters.Select(voter => voter.Name) ?? (voters ?? _lastVoters).Select(voter => voter.Name)
        ).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var known = await askSilos;
        var used = Array.FindAll(groups, group => group.Health is not GroupHealth.Unregistered);
        var absent = voting
            .Except(known.Select(one => one.Silo), StringComparer.OrdinalIgnoreCase)
            .Select(name => new RaftSiloStatus(name, null, nameof(SiloStatus.Dead), false, 0, 0, ""));
        var silos = known
            .Concat(absent)
            .Select(one => one.Silo == silo.Local.Silo ? one with { IsAnswering = true } : one)
            .Select(one => SiloView.Of(one, voting.Contains(one.Silo), figures.GetValueOrDefault(one.Silo)))
            .Select(one => Complete(one, used, survey, health))
            .ToArray();
        return new ClusterStatus(
            serviceId,
            silo.Local.Silo,
            silo.Time.GetUtcNow(),
            health.Findings is [] && ReferenceEquals(copies, ReplicaFindings.None)
                ? [Diagnosis.OfStart(silo.Local.Silo)]
                : [.. health.Findings],
            GroupCounts.Of(groups) with
            {
                FewerThanConfigured = groups.Count(group =>
                    silo.Local.Opened.Requests.Missing?.IsShort(new(group.Family, group.Index)) is true
                ),
            },
            [.. groups.GroupBy(group => group.Family).Select(FamilyView.Of)],
            Forecast(silos, used, await askComings)
        )
        {
            Ports = PortsView.Of(figures.Select(one => (one.Key, one.Value.Ports))),
        };
    }

    private SiloView[] Forecast(SiloView[] silos, GroupView[] groups, SiloPresenceHistory comings)
    {
        var now = silo.Time.GetUtcNow();
        var settings = silo.Local.Opened.Survey.Seen.Settings;
        var catalog = silo.Local.Opened.Catalog.Current;
        return
        [
            .. from one in silos
            let absence = comings.Absent.GetValueOrDefault(one.Name)
            select ReplacementForecast.Complete(one, absence, silos, groups, settings, now) with
            {
                IsDrained = catalog?.BindingOf(one.Name)?.AwaitsRemoval is true,
            },
        ];
    }

    // This plans the moves of all the silo's replicas, which is too dear to do for every silo in every status.
    private SiloView WithDrain(SiloView one, SiloView[] silos)
    {
        if (silo.Local.Opened.Catalog.Current is not { } catalog)
        {
            return one;
        }

        try
        {
            var (after, loss) = silo.Local.Opened.Requests.PreviewRetire(catalog, one.Name);
            var effect = new SiloForecast(catalog, after, silos).DescribeDrain(one);
            return one with { DrainEffect = effect, DrainLoss = loss, IsDrainRefused = false };
        }
        catch (RaftException refusal)
        {
            return one with { DrainEffect = refusal.Message, DrainLoss = 0, IsDrainRefused = true };
        }
    }

    // Membership does not show a silo that waits for the membership table, and the catalog of such a silo may lack
    // groups.
    private static SiloView Complete(SiloView one, GroupView[] groups, VoterSurvey? survey, RaftHealth health)
    {
        one = one with
        {
            Replicas = Math.Max(one.Replicas ?? 0, groups.Count(group => group.On(one.Name) is not null)),
        };
        string? waits = null;
        if (health.RejectingVoters.Any(other => other.Silo.Equals(one.Name, StringComparison.OrdinalIgnoreCase)))
        {
            waits = "its connection to the answering silo is rejected";
        }
        else if (survey?.Find(one.Name) is { IsRunning: true })
        {
            waits = "it waits for the membership table";
        }
        else if (health.Findings.Any(found => found.Message == Diagnosis.OfStart(one.Name).Message))
        {
            waits = "it is starting";
        }

        return one.State is SiloState.Dead or SiloState.Suspect && waits is not null
            ? one with
            {
                State = SiloState.Joining,
                Waits = waits,
            }
            : one;
    }
}
