using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Tells a link that is cut from a silo that is down, and keeps storage working meanwhile.
/// <para>
/// To this silo both look the same: the peer is silent. So each second it sends the peer one request directly, and at the
/// same time through other silos, the <em>intermediaries</em>. If twice in a row only an intermediary brings the
/// answer, the link is <em>cut</em>. A peer that was paused or has restarted answers on both ways at once.
/// </para>
/// <para>
/// Raft alone does not help callers then. A leader at one end keeps its majority, and the other end can't reach it. So a
/// silo with a cut link hands its groups to silos that have fewer, and asks for no leadership. Each such move lowers
/// the number of its leader's cut links, so leadership can't circle. Nothing needs to be undone: the cut ends when the
/// peer answers, and leader balancing resumes.
/// </para>
/// <para>
/// A silo with a slow link asks a few others for theirs. If <see cref="SlowLinks"/> then blames it, it also hands its groups
/// over, and asks for no leadership until it has not been blamed for a while.
/// </para>
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="members">Knows which silos are gone.</param>
/// <param name="channels">Know which silos are silent.</param>
/// <param name="peers">Sends the requests.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="successors">Take leadership over.</param>
internal sealed partial class LinkMonitor(
    RaftSiloSettings settings,
    IClusterMembers members,
    ChannelHub channels,
    PeerClient peers,
    GroupRegistry groups,
    Successors successors
)
{
    private const int MostIntermediaries = 4;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan AvoidedFor = TimeSpan.FromSeconds(30);

    // The result of the last probe of each peer that has not answered it directly.
    private readonly ConcurrentDictionary<string, Probe> _failed = new(StringComparer.Ordinal);

    private long _avoidedUntil = long.MinValue;

    /// <summary>Whether this silo should lead no group, because of its slow links.</summary>
    public bool IsAvoided => settings.Clock.Now.Ticks < Volatile.Read(ref _avoidedUntil);

    private IEnumerable<string> SlowPeers =>
        channels
            .Senders.Where(static one => SlowLinks.IsSlow(one.Value.Slowness.Seconds))
            .Select(static one => one.Key)
            .Where(MayRun);

    /// <summary>Whether the link to some silo that runs is cut.</summary>
    public bool HasCuts => _failed.Keys.Any(IsCut);

    /// <summary>Whether a silo runs, and only others reach it.</summary>
    public bool IsCut(string peer) => _failed.GetValueOrDefault(peer) is { IsCut: true } && !IsOpen(peer);

    /// <summary>Watches until the silo stops.</summary>
    /// <param name="unanswered">Silos that have not answered a request. There may be no channel to them.</param>
    /// <param name="stopping">Ends the watch.</param>
    public Task RunAsync(Func<IEnumerable<string>> unanswered, CancellationToken stopping) =>
        RoundLoop.RunAsync(
            Interval,
            settings.Time,
            token => RunOnceAsync(unanswered()).WaitAsync(token),
            exception => RoundLoop.LogFailed(settings.Logger, settings.Silo, "probing silent silos", exception),
            stopping
        );

    /// <summary>The silos through which to ask a peer as well; none unless it is silent and may run.</summary>
    public string[] IntermediariesOf(string peer) =>
        (channels.Find(peer) is { SilentSince: not null } || _failed.ContainsKey(peer)) && IsSuspect(peer)
            ? ChooseIntermediaries(peer)
            : [];

    /// <summary>
    /// All links to silos that may run, or only those whose last probe has failed. While a link is slow, the working ones
    /// are always included, for comparison.
    /// </summary>
    public IEnumerable<LinkReport> Report(bool isComplete)
    {
        var all = channels.Senders.Select(static one => one.Key);
        var slow = SlowPeers.ToArray();
        var names = isComplete
            ? all.Union(_failed.Keys).Where(MayRun)
            : _failed.Keys.Where(peer => !IsOpen(peer)).Union(slow is [] ? slow : all.Where(IsOpen).Union(slow));
        foreach (var peer in names.Order(StringComparer.Ordinal))
        {
            var probe = _failed.GetValueOrDefault(peer);
            var channel = channels.Find(peer);
            var (seconds, trip) = channel?.Slowness ?? default;

            // The channel of a slow link keeps breaking for a moment.
            var link = (
                channel?.NetworkDelay?.RoundTrip ?? (probe is null && slow.Contains(peer) ? trip : (TimeSpan?)null)
            )
                is { } shortest
                ? new LinkReport { RoundTripTicks = shortest.Ticks }
                : new LinkReport
                {
                    Error = probe?.Error ?? "it does not answer",
                    Intermediary = probe is { IsCut: true } ? probe.Intermediary : "",
                };
            link.Peer = peer;
            link.SlowSeconds = seconds;
            link.SlowTripTicks = trip.Ticks;
            yield return link;
        }
    }

    private bool IsOpen(string peer) => channels.Find(peer) is { SilentSince: null };

    // Among the voters of the membership table, "gone" means only that this silo has no connection.
    private bool MayRun(string peer) => settings.HasFixedSilos || !members.IsGone(peer);

    private bool IsSuspect(string peer) => peer != settings.Silo && !IsOpen(peer) && MayRun(peer);

    // The last intermediary comes first, then silos that are known to answer. They are drawn, so that in a large
    // cluster the only one is found in time.
    private string[] ChooseIntermediaries(string peer)
    {
        var last = _failed.GetValueOrDefault(peer)?.Intermediary;
        return
        [
            .. (members.Others ?? [])
                .Where(silo =>
                    silo != peer && (IsOpen(silo) || (channels.Find(silo) is null && !_failed.ContainsKey(silo)))
                )
                .OrderBy(silo => (silo != last, !IsOpen(silo), Platform.Current.Random.Next()))
                .Take(MostIntermediaries),
        ];
    }

    private async Task RunOnceAsync(IEnumerable<string> unanswered)
    {
        var suspects = channels
            .Senders.Select(static one => one.Key)
            .Union(unanswered)
            .Union(_failed.Keys)
            .Where(IsSuspect)
            .ToArray();
        foreach (var peer in _failed.Keys.Except(suspects))
        {
            Record(peer, null);
        }

        await Task.WhenAll(suspects.Select(ProbeAsync));
        if (HasCuts && groups.Replicas.Any(static replica => replica.IsLeader))
        {
            await HandOverAsync();
        }

        if (groups.Replicas.Any() && SlowPeers.Any())
        {
            await AvoidSlowLinksAsync();
        }
    }

    private async Task ProbeAsync(string peer)
    {
        var intermediaries = ChooseIntermediaries(peer);
        var direct = peers.AskAsync(peer, new PeerRequest { Clock = true });
        var answers = await Task.WhenAll(
            intermediaries.Select(intermediary =>
                peers.AskThroughAsync(intermediary, peer, new PeerRequest { Clock = true })
            )
        );
        var found = Array.FindIndex(answers, static answer => answer is { HasClockTicks: true });

        // A refusal of the request also shows that the link works.
        var reply = SiloReplies.Of(peer, await direct, static answer => answer.HasClockTicks ? answer : null);
        Record(
            peer,
            reply is { Kind: ReplyKind.Failed, Failure.Length: > 0 }
                ? new Probe(
                    reply.Failure,
                    found < 0 ? null : intermediaries[found],
                    IsCut: found >= 0 && _failed.GetValueOrDefault(peer) is { Intermediary: not null }
                )
                : null
        );
    }

    private void Record(string peer, Probe? probe)
    {
        var wasCut = _failed.GetValueOrDefault(peer) is { IsCut: true };
        if (probe is null)
        {
            _failed.TryRemove(peer, out _);
        }
        else
        {
            _failed[peer] = probe;
        }

        if (!wasCut && probe is not null && IsCut(peer))
        {
            LogCut(settings.Logger, settings.Silo, peer, probe.Intermediary!, probe.Error);
        }
    }

    private async Task HandOverAsync()
    {
        var cut = _failed.Keys.Where(IsCut).ToArray();
        var reports = await AskForLinksAsync(groups.Neighbors.Distinct().Where(successors.CanLead));
        var better = reports
            .Where(CanWrite)
            .Where(report => ReportedFindings.CutsOf(report).Count() < cut.Length)
            .Where(report => !report.Links.Any(link => !link.HasRoundTripTicks && cut.Contains(link.Peer)))
            .Select(static report => report.Silo)
            .ToHashSet(StringComparer.Ordinal);
        successors.HandOverAll(groups, better.Contains, "its silo does not reach a silo that runs");
    }

    private async Task AvoidSlowLinksAsync()
    {
        // A few silos are enough to judge this one, and in a large cluster all have a slow link to the sick one.
        var slow = SlowPeers.ToArray();
        var drawn = groups
            .Neighbors.Distinct()
            .Where(peer => peer != settings.Silo && MayRun(peer))
            .OrderBy(static _ => Platform.Current.Random.Next())
            .ToArray();
        var reports = await AskForLinksAsync([
            settings.Silo,
            .. drawn.Intersect(slow).Take(MostIntermediaries),
            .. drawn.Except(slow).Take(1),
        ]);
        var avoided = new SlowLinks(reports, allHaveReplicas: true).Avoided.ToArray();
        if (avoided.Contains(settings.Silo))
        {
            Volatile.Write(ref _avoidedUntil, (settings.Clock.Now + AvoidedFor).Ticks);

            // A silo that can't write, or that is an end of a cut link, would hand the groups back.
            var better = reports.Where(CanWrite).Select(static report => report.Silo).Except(avoided).ToArray();
            successors.HandOverAll(
                groups,
                peer =>
                    better.Contains(peer) && !peers.IsBridge && channels.Find(peer)?.PeerLoad?.Debt < SiloLoad.MostDebt,
                "its silo's links are slow"
            );
        }
    }

    private async Task<SiloReport[]> AskForLinksAsync(IEnumerable<string> silos)
    {
        var answers = await Task.WhenAll(
            silos.Select(silo =>
                peers.AskAsync(
                    silo,
                    new PeerRequest
                    {
                        Report = $"{CatalogGroups.MetaId}",
                        IsBrief = true,
                        WantsLinks = true,
                    }
                )
            )
        );
        return [.. answers.Select(static answer => answer?.Report).OfType<SiloReport>()];
    }

    private static bool CanWrite(SiloReport report) =>
        report.Facts is { Failure.Length: 0 } facts && ReplicaFindings.WhyNotWriting(facts) is null;

    [LoggerMessage(
        EventId = (int)RaftEvent.LinkCut,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: can't reach {Peer}, although that silo is running and {Intermediary} reaches it: {Error}. "
            + "This silo hands its groups to silos that reach both. Check the network between the two."
    )]
    private static partial void LogCut(ILogger logger, string silo, string peer, string intermediary, string error);

    /// <summary>A request that a peer has not answered directly.</summary>
    /// <param name="Error">Why not.</param>
    /// <param name="Intermediary">The silo that brought its answer; null if none did.</param>
    /// <param name="IsCut">The probe before had an intermediary too.</param>
    private sealed record Probe(string Error, string? Intermediary, bool IsCut);
}
