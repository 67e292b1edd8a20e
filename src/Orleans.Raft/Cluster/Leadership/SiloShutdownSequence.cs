using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The order in which a silo's replicas stop (docs/safety/liveness.md#stopping). First the silo hands leadership over,
/// while it is still in service. Then its grains deactivate, and the replicas serve their last writes. Then the
/// replicas serve the grains of other silos that stop at the same time, for a limited time.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
/// <param name="channels">Knows which silos answer, and which stop.</param>
/// <param name="members">Knows which silos are gone.</param>
/// <param name="successors">Take leadership over.</param>
internal sealed partial class SiloShutdownSequence(
    RaftSiloSettings settings,
    GroupRegistry groups,
    ChannelHub channels,
    IClusterMembers members,
    Successors successors
)
{
    // How long replicas keep running for other stopping silos after this silo's grains are gone.
    private static readonly TimeSpan MaxDrainTime = TimeSpan.FromSeconds(10);

    /// <summary>Hands all leadership over.</summary>
    public Task HandOverAsync(CancellationToken cancellationToken)
    {
        channels.Phase = SiloShutdownPhase.Stopping;

        // Checks repeatedly: a successor may have ended unnoticed, and this silo may still become a leader, by an
        // election or by an earlier transfer. The wait is limited; groups that it still leads afterwards elect a new
        // leader.
        return WaitWhileAsync(HandOverAll, settings.ElectionTimeout, cancellationToken);
    }

    /// <summary>
    /// Called when this silo's grains are gone. Waits while another stopping silo, which still has grains, needs this
    /// silo's replicas for a majority.
    /// </summary>
    public Task DrainAsync(CancellationToken cancellationToken)
    {
        channels.Phase = SiloShutdownPhase.Drained;
        WarnOfLostMajorities();
        return WaitWhileAsync(() => groups.All.Any(IsNeeded), MaxDrainTime, cancellationToken);
    }

    /// <summary>
    /// While this silo stops, fails calls at once if their group can no longer have a majority, instead of letting them
    /// time out. Called with each tick.
    /// </summary>
    public void FailCallsWithoutMajority()
    {
        if (channels.Phase == SiloShutdownPhase.Running)
        {
            return;
        }

        foreach (var group in groups.All)
        {
            // Also asks the replica: the catalog lists members that no longer vote, or don't vote yet. After a recovery
            // these are all replicas whose silos have not come back.
            var mayDecide =
                group.Descriptor.MayDecide(peer => !IsGone(peer))
                || group.Replica is { Fault: null } replica && replica.MayDecide(peer => !IsGone(peer));
            group.Client.GiveUp(
                mayDecide ? null : $"the silo {settings.Silo} stops, and of the group's silos no majority is left"
            );
        }
    }

    /// <summary>
    /// Whether another stopping silo's grains may still write to the group, and the silos that keep running have no
    /// majority in it. Stopping silos do not count, or two that finish together would each rely on the other. A silo
    /// that has just stopped answering is assumed both to have such grains and to vote no more.
    /// </summary>
    public bool IsNeeded(GroupRuntime group) =>
        group.Replica is { Fault: null } replica
        && channels.Senders.Any(peer =>
            peer.Value.PeerPhase is SiloShutdownPhase.Stopping && !IsSilentForLong(peer.Value)
        )
        && !replica.MayDecide(peer =>
            !IsThis(peer)
            && channels.To(peer) is { PeerIncarnation.IsDefault: false, PeerPhase: SiloShutdownPhase.Running }
        );

    /// <summary>
    /// Whether a stopping silo counts a peer as gone for good: the peer does not answer, and is dead in membership or
    /// has been silent for long. A peer that is merely stopping still serves.
    /// </summary>
    public bool IsGone(string peer) =>
        !IsThis(peer)
        && channels.To(peer) is { SilentSince: not null } channel
        && (members.Find(peer) is null || IsSilentForLong(channel));

    // Replicas wait only for silos that are stopping too. Silos that keep running are left without these groups.
    private void WarnOfLostMajorities()
    {
        var staying = channels
            .Senders.Where(channel =>
                channel.Value.PeerPhase is SiloShutdownPhase.Running
                && !IsSilentForLong(channel.Value)
                && members.IsActive(channel.Key)
            )
            .Select(channel => channel.Key)
            .ToHashSet(StringComparer.Ordinal);
        var lost = groups
            .Replicas.Where(replica => replica.Fault is null && !replica.MayDecide(staying.Contains))
            .ToArray();
        if (staying.Count > 0 && lost.Length > 0)
        {
            LogMajorityLeaves(
                settings.Logger,
                settings.Silo,
                lost.Length,
                string.Join(", ", lost.Select(replica => replica.Group.Name).Distinct().Order(StringComparer.Ordinal)),
                string.Join(", ", staying.Order(StringComparer.Ordinal))
            );
        }
    }

    // True while this silo leads something that another silo could lead.
    private bool HandOverAll()
    {
        var isLeading = false;
        foreach (var group in groups.All.Where(successors.Has))
        {
            isLeading = true;
            group.Replica?.PostLastHandOver(successors.CanLead);
        }

        return isLeading || groups.All.Any(AwaitsSuccessor);
    }

    // A channel that has only just broken is usually connected again within a tick.
    private bool AwaitsSuccessor(GroupRuntime group) =>
        group.Replica is { IsLeader: true }
        && group.Descriptor.Members.Any(member =>
            !IsThis(member.Silo)
            && members.IsActive(member.Silo)
            && channels.To(member.Silo) is { PeerPhase: SiloShutdownPhase.Running } channel
            && !IsSilentForLong(channel)
        );

    // Allows a whole election timeout. A channel breaks when its answer is late by half of that, so a pause of this
    // process briefly breaks all channels. A further pause is no silence either: no answer could be read in it.
    private bool IsSilentForLong(ChannelSender channel) =>
        settings.Clock.Now - channel.SilentSince is { } silence
        && silence - Platform.Current.LastPause.Within(silence) > settings.ElectionTimeout;

    private bool IsThis(string peer) => peer == settings.Silo;

    private async Task WaitWhileAsync(Func<bool> isSo, TimeSpan limit, CancellationToken cancellationToken) =>
        await Deadline.After(limit, settings.Time).UntilAsync(() => !isSo(), settings.TickInterval, cancellationToken);

    [LoggerMessage(
        EventId = (int)RaftEvent.MajorityLeaves,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: this silo is stopping, and without it {Groups} groups (of {Families}) have no majority. "
            + "The silos that keep running ({Staying}) cannot read or write these groups until a majority is back, and "
            + "what their grains write in OnDeactivateAsync is lost if they are stopped now. To shut down a whole "
            + "cluster, stop all silos at the same time."
    )]
    private static partial void LogMajorityLeaves(
        ILogger logger,
        string silo,
        int groups,
        string families,
        string staying
    );
}
