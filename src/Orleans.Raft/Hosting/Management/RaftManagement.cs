using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// The state of the cluster's groups and silos, gathered from what silos report, and requests to one group's leader.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="raft">Its groups, and the way to the others.</param>
/// <param name="finder">Finds the groups that are named.</param>
/// <param name="silos">Silos in membership.</param>
/// <param name="progress">What this silo waits for.</param>
internal sealed class RaftManagement(
    RaftSiloSettings settings,
    RaftSilo raft,
    GroupFinder finder,
    SiloDirectory silos,
    SiloJoinProgress progress
)
{
    /// <summary>Plans and requests the recovery of groups that have lost their majority.</summary>
    public GroupRecoveries Recoveries { get; } = new(settings, raft.Control, raft.Roster, silos, raft.Peers);

    /// <summary>Shows the planner's work.</summary>
    public PlanReports Plans { get; } = new(settings, raft);

    /// <summary>A group as of now.</summary>
    public async Task<RaftGroupStatus> GetStatusAsync(GroupRuntime runtime, CancellationToken cancellationToken)
    {
        var group = runtime.Descriptor;
        var reports = raft.Peers.ReportAsync(group.Members.Select(member => member.Silo), group.Id);
        return Merge(group, (await reports.WaitAsync(cancellationToken)).SelectMany(silo => silo.Replicas));
    }

    /// <summary>All groups as of now.</summary>
    /// <exception cref="RaftUnavailableException">This silo does not have the catalog yet. An empty list would
    /// satisfy every check, also that all groups are whole.</exception>
    public Task<IReadOnlyList<RaftGroupStatus>> GetGroupsAsync() =>
        raft.Catalog.Current is null
            ? throw new RaftUnavailableException(
                $"The silo {settings.Silo} does not know the cluster's groups yet; it waits: {progress.WaitsFor}."
            )
            : GetStatusAsync();

    /// <summary>The groups that this silo knows, as of now.</summary>
    public async Task<IReadOnlyList<RaftGroupStatus>> GetStatusAsync()
    {
        var groups = raft
            .Groups.All.Select(group => group.Descriptor)
            .OrderBy(group => group.Id, RaftGroupId.Order)
            .ToArray();
        var reports = await raft.Peers.ReportAsync(
            groups.SelectMany(group => group.Members).Select(member => member.Silo)
        );
        var byGroup = reports
            .SelectMany(silo => silo.Replicas)
            .ToLookup(replica => replica.Group, StringComparer.Ordinal);
        return [.. groups.Select(group => Merge(group, byGroup[group.Id.ToString()]))];
    }

    /// <summary>All silos as of now: those that start or run, and those that the catalog knows.</summary>
    public async Task<IReadOnlyList<RaftSiloStatus>> GetSilosAsync()
    {
        var members = silos.Members;
        var catalog = raft.Catalog.Current is { } known ? await raft.Roster.WithHolderSettingsAsync(known) : null;
        var names = members
            .Where(member => member.Value.Status != SiloStatus.Dead || catalog is null)
            .Select(static member => member.Key)
            .Concat((catalog?.Silos ?? []).Select(silo => silo.Silo))
            .Distinct(StringComparer.Ordinal)
            .Order(StringComparer.Ordinal)
            .ToArray();
        var reports = (await raft.Peers.ReportAsync(names)).ToDictionary(report => report.Silo, StringComparer.Ordinal);
        return
        [
            .. names.Select(name =>
            {
                reports.TryGetValue(name, out var report);
                members.TryGetValue(name, out var member);
                var binding = catalog?.BindingOf(name);
                var placed = catalog is null ? 0 : CountPlaced(catalog, name, reports);
                var disk = report?.Facts is { DiskBytes: > 0 } facts ? facts : null;
                return new RaftSiloStatus(
                    name,
                    member?.SiloAddress.ToParsableString(),
                    member?.Status.ToString() ?? "Unknown",
                    report is not null,
                    report?.Replicas.Count(replica => replica.Fault.Length == 0 && replica.Role == (int)RaftRole.Leader)
                        ?? 0,
                    catalog is null ? null : Math.Max(placed, report?.Replicas.Count ?? 0),
                    report?.Waits ?? ""
                )
                {
                    IsHolder = binding is not null && Holders.Includes(binding),
                    Zone = binding is { Zone.Length: > 0 } ? binding.Zone : null,
                    IsDraining = placed > 0 && Holders.IsDrained(binding!),
                    IsDead = binding is { IsDead: true },
                    DiskBytes = disk?.DiskBytes,
                    FreeBytes = disk?.FreeBytes,
                    CertificateExpires = report?.Facts?.Certificate is { } certificate
                        ? DateTimeOffset.FromUnixTimeSeconds(certificate.Expires)
                        : null,
                };
            }),
        ];
    }

    /// <summary>Hands a group's leadership to the replica on a silo, wherever the leader is.</summary>
    public async Task TransferAsync(GroupRuntime runtime, string silo, CancellationToken cancellationToken)
    {
        var group = runtime.Descriptor;
        var target = group.ReplicaOn(silo);
        if (target.IsNone)
        {
            throw new RaftException(
                $"{group.Id} has no replica on {silo}; it has some on "
                    + $"{string.Join(", ", group.Members.Select(member => member.Silo))}."
            );
        }

        var transfer = new LeaderTransfer { Group = group.Id.ToString(), Replica = target.Value };
        var deadline = Deadline.After(settings.RequestTimeout, settings.Time);
        var last = "no leader is known";
        var round = 0;
        do
        {
            var status = await GetStatusAsync(runtime, cancellationToken);
            if (status.Leader == silo)
            {
                return;
            }

            // The node abandons a failed transfer after an election timeout, so the request is repeated that often.
            if (round++ % settings.ElectionTicks == 0 && status.Leader is { } leader)
            {
                var outcome = await raft.Peers.ActAsync(leader, new PeerRequest { Transfer = transfer });
                last = outcome.Reason;
                if (outcome.Result == GroupOutcome.Types.Result.NoVoter)
                {
                    throw new RaftException($"{group.Id}: the replica on {silo} does not vote (yet): {last}.");
                }
            }
        } while (await deadline.TryPauseAsync(settings.TickInterval, cancellationToken));

        throw new RaftUnavailableException(
            $"{group.Id}: leadership did not come to {silo} within {settings.RequestTimeout}: {last}."
        );
    }

    /// <summary>Requests a move of a group's replicas, and waits until they have moved.</summary>
    /// <exception cref="RaftException">The move is impossible, no majority answered, or another request has placed the
    /// replicas elsewhere meanwhile.</exception>
    public async Task MoveAsync(
        PlacementChange change,
        GroupRuntime runtime,
        IProgress<RaftGroupStatus>? watcher,
        CancellationToken cancellationToken
    )
    {
        await raft.Requests.PlaceAsync(change, cancellationToken);
        using var timer = new PeriodicTimer(settings.TickInterval * 4, settings.Time);
        while (true)
        {
            // This silo learns of the new desired state a little later; until then the status shows the old placement.
            var status = await GetStatusAsync(runtime, cancellationToken);
            watcher?.Report(status);
            var voters = status
                .Replicas.Where(replica => replica.Role is RaftReplicaRole.Leader or RaftReplicaRole.Follower)
                .Select(replica => replica.Silo)
                .ToHashSet(StringComparer.Ordinal);
            if (change.Add.All(voters.Contains) && !status.Replicas.Any(replica => change.Leave.Contains(replica.Silo)))
            {
                return;
            }

            // The local catalog may be older than the request, so a read from the control group must confirm it.
            if (
                raft.Catalog.Current is { } known
                && !IsDesired(known, change)
                && await raft.Control.TryReadAsync(cancellationToken) is { } current
                && !IsDesired(current, change)
            )
            {
                throw new RaftException(
                    $"{change.Group}: another request has placed its replicas elsewhere meanwhile, so this change may "
                        + "never be complete. The group's status shows where they are."
                );
            }

            await timer.WaitForNextTickAsync(cancellationToken);
        }
    }

    /// <summary>Checksums of all replicas of a group at one index.</summary>
    public async Task<IReadOnlyList<RaftChecksum>> GetChecksumsAsync(
        RaftGroupId group,
        CancellationToken cancellationToken
    )
    {
        var runtime = await finder.FindAsync(group, cancellationToken);
        var entry = new ChecksumEntryRequest
        {
            Group = group.ToString(),
            ChecksumId = Platform.Current.NewGuid().ToBytes(),
        };
        await ProposeChecksumAsync(runtime, entry, cancellationToken);
        return await Task.WhenAll(
            runtime.Descriptor.Members.OrderBy(member => member.Replica).Select(member => ChecksumAsync(member, entry))
        );
    }

    private RaftGroupStatus Merge(GroupDescriptor group, IEnumerable<ReplicaReport> reports) =>
        StatusMerge.Of(group, reports) with
        {
            IsPinned = raft.Catalog.Current?.Placements.GetValueOrDefault(group.Id) is { IsPinned: true },
            Audit = raft.Catalog.Current is { } catalog ? ShowAudit(catalog, group.Id) : null,
        };

    private static RaftGroupAudit? ShowAudit(Catalog catalog, RaftGroupId group) =>
        catalog.Audits.TryGetValue(group, out var audit) && catalog.PlacementOf(group) is { } placement
            ? new RaftGroupAudit
            {
                Time = audit.Time,
                Result = (RaftAuditResult)audit.Outcome,
                Detail = audit.Detail,
                Damaged =
                [
                    .. placement
                        .Replicas.Where(one => audit.ShowsDamage(one.Replica, placement))
                        .Select(one => one.Silo),
                ],
            }
            : null;

    // Counts by the catalog: a silo that does not answer, or whose replica does not run, must not look empty. Operators
    // stop an empty silo for good, and might lose the only copy with it.
    private static int CountPlaced(Catalog catalog, string silo, Dictionary<string, SiloReport> reports) =>
        CatalogGroups
            .Placements(catalog)
            .Count(placement =>
                placement.IsOn(silo) && !UnregisteredGroups.IsAbandoned(placement, reports.GetValueOrDefault)
            );

    private static bool IsDesired(Catalog catalog, PlacementChange change)
    {
        var placement = catalog.PlacementOf(change.Group)!;
        return change.Add.All(silo => placement.StayingOn(silo) is not null)
            && change.Leave.All(silo => placement.StayingOn(silo) is null);
    }

    private async Task ProposeChecksumAsync(
        GroupRuntime runtime,
        ChecksumEntryRequest entry,
        CancellationToken cancellationToken
    )
    {
        var deadline = Deadline.After(settings.RequestTimeout, settings.Time);
        var last = "no leader is known";
        do
        {
            if ((await GetStatusAsync(runtime, cancellationToken)).Leader is { } leader)
            {
                // Safe to repeat: if a checksum entry was appended but its answer was lost, a second checksum entry
                // does no harm.
                var outcome = await raft.Peers.ActAsync(leader, new PeerRequest { ProposeChecksum = entry });
                if (outcome.Result == GroupOutcome.Types.Result.Accepted)
                {
                    return;
                }

                last = outcome.Reason;
            }
        } while (await deadline.TryPauseAsync(settings.TickInterval * 2, cancellationToken));

        throw new RaftUnavailableException(
            $"{entry.Group}: no leader took the checksum entry within {settings.RequestTimeout}: {last}."
        );
    }

    private async Task<RaftChecksum> ChecksumAsync(GroupMember member, ChecksumEntryRequest entry)
    {
        var request = new PeerRequest { Checksum = entry };
        var answer = await raft.Peers.AskAsync(member.Silo, request, settings.RequestTimeout);
        var (sha256, error) = answer?.Checksum?.Sha256 switch
        {
            null => (null, answer?.Failure ?? "it runs without Raft"),
            "" => (null, "its state machine can't write its state out"),
            var found => (found, ""),
        };
        return new RaftChecksum(member.Silo, member.Replica.Value, answer?.Checksum?.Applied ?? 0, sha256, error);
    }
}
