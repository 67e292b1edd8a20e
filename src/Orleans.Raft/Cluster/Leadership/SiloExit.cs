using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The order in which a silo's replicas stop (docs/safety.md#stopping): leadership goes first, while the silo is still
/// in service. Then its grains go; the replicas take their last writes. Then the replicas serve the grains of other
/// silos that stop at the same time, for a bounded while.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
/// <param name="channels">Knows which silos answer, and which stop.</param>
/// <param name="members">Knows which silos are gone.</param>
/// <param name="successors">Take leadership over.</param>
internal sealed class SiloExit(
    RaftSiloSettings settings,
    GroupRegistry groups,
    ChannelHub channels,
    IClusterMembers members,
    Successors successors
)
{
    // How long replicas without users of their own go on for other silos that stop.
    private static readonly TimeSpan MaxDrainTime = TimeSpan.FromSeconds(10);

    /// <summary>Hands all leadership over.</summary>
    public Task HandOverAsync(CancellationToken cancellationToken)
    {
        channels.Phase = SiloPhase.Stopping;

        // Looked at again and again: a successor may have ended unnoticed, and leadership may still be on its way here,
        // by an election or by a transfer that began before. A bound, not a promise: what has not gone by then is
        // elected away.
        return WaitWhileAsync(HandOverAll, settings.ElectionTimeout, cancellationToken);
    }

    /// <summary>
    /// This silo's grains are gone. A silo that stops, too, may need this one's replicas for a majority until its own
    /// grains are gone.
    /// </summary>
    public Task DrainAsync(CancellationToken cancellationToken)
    {
        channels.Phase = SiloPhase.Drained;
        return WaitWhileAsync(() => groups.All.Any(IsNeeded), MaxDrainTime, cancellationToken);
    }

    /// <summary>
    /// While this silo stops, calls of a group that can have no majority any more fail at once instead of after their
    /// whole budget. Called with each tick.
    /// </summary>
    public void FailCallsWithoutMajority()
    {
        if (channels.Phase == SiloPhase.Running)
        {
            return;
        }

        foreach (var group in groups.All)
        {
            // The catalog names as members replicas that do not vote any more, or not yet: after a recovery all whose
            // silos have not come back.
            var mayDecide =
                group.Descriptor.MayDecide(peer => !IsGone(peer))
                || group.Replica is { Fault: null } replica && replica.MayDecide(peer => !IsGone(peer));
            group.Client.GiveUp(
                mayDecide ? null : $"the silo {settings.Silo} stops, and of the group's silos no majority is left"
            );
        }
    }

    /// <summary>
    /// Whether another silo's grains may still write to the group, which has no majority without this silo. Of a silo
    /// that has just stopped answering both is assumed: that it has such grains, and that it does not vote any more.
    /// </summary>
    public bool IsNeeded(GroupRuntime group) =>
        group.Replica is { Fault: null } replica
        && group.Descriptor.Members.Any(member =>
            !IsThis(member.Silo)
            && channels.To(member.Silo) is { PeerPhase: SiloPhase.Stopping } channel
            && !IsSilentForLong(channel)
        )
        && !replica.MayDecide(peer =>
            !IsThis(peer) && channels.To(peer) is { PeerIncarnation.IsDefault: false, PeerPhase: < SiloPhase.Drained }
        );

    /// <summary>
    /// Whether a stopping silo counts another one as gone for good: it does not answer, and is dead in membership or
    /// has not answered for long. One that only stops as well still serves.
    /// </summary>
    public bool IsGone(string peer) =>
        !IsThis(peer)
        && channels.To(peer) is { SilentSince: not null } channel
        && (members.Find(peer) is null || IsSilentForLong(channel));

    // True while this silo leads something that another silo could lead.
    private bool HandOverAll()
    {
        var isLeading = false;
        foreach (var group in groups.All.Where(successors.Has))
        {
            isLeading = true;
            group.Replica?.PostLastHandOver(successors.CanLead);
        }

        return isLeading;
    }

    // A channel breaks when its answer is late by half an election timeout, so a pause of this process breaks
    // all of them for a moment.
    private bool IsSilentForLong(ChannelSender channel) =>
        channel.SilentSince is { } since && settings.Clock.Now - since > settings.ElectionTimeout;

    private bool IsThis(string peer) => peer == settings.Silo;

    private async Task WaitWhileAsync(Func<bool> isSo, TimeSpan limit, CancellationToken cancellationToken)
    {
        var end = settings.Clock.Now + limit;
        using var timer = new PeriodicTimer(settings.TickInterval, settings.Time);
        while (isSo() && settings.Clock.Now < end && await timer.WaitForNextTickAsync(cancellationToken)) { }
    }
}
