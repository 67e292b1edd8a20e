using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>Returns why an item between replicas is refused for its sender; null if it is accepted.</summary>
/// <param name="group">The group, as this silo knows it.</param>
/// <param name="item">The item.</param>
/// <param name="source">The process that sent it.</param>
internal delegate string? SenderCheck(GroupDescriptor group, in ChannelItem item, PeerProcess source);

/// <summary>
/// Connects the groups of a silo with its channels: hands arriving items to replicas and clients, and notifies
/// replicas of silos that do not answer. What it refuses is counted by reason, and logged now and then.
/// </summary>
/// <param name="silo">This silo's name.</param>
/// <param name="incarnation">This incarnation of the silo's store.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="check">Judges the senders of items between replicas.</param>
/// <param name="lostAfter">Time without contact after which groups count a silo as lost: half an election
/// timeout.</param>
/// <param name="clock">Measures that time.</param>
/// <param name="metrics">Counts what is refused.</param>
/// <param name="logger">Takes the log lines.</param>
internal sealed partial class ChannelRouter(
    string silo,
    StoreIdentity incarnation,
    GroupRegistry groups,
    SenderCheck check,
    TimeSpan lostAfter,
    IReplicaClock clock,
    RaftMetrics metrics,
    ILogger logger
) : IChannelSink, IChannelEvents
{
    // Silos that answer, or did until their channel broke.
    private readonly ConcurrentDictionary<string, bool> _reached = new(StringComparer.Ordinal);

    // The process that sends on each silo's channel; used on the channels' scheduler only.
    private readonly Dictionary<string, PeerProcess> _processes = new(StringComparer.Ordinal);

    // Silos that the groups count as lost.
    private readonly ConcurrentDictionary<string, bool> _lost = new(StringComparer.Ordinal);

    /// <summary>Whether membership lists the process at an address as dead.</summary>
    public Func<string, bool> IsDeadAt { get; init; } = static _ => false;

    /// <summary>Raised on the channels' scheduler when the first batch of a silo's new process arrives.</summary>
    public event Action<string, PeerProcess>? ProcessChanged;

    /// <summary>Raised on any thread when a channel has broken: ticks decide whether its silo is lost.</summary>
    public event Action? TicksNeeded;

    /// <summary>
    /// Tells replicas of silos that have become silent. Liveness is per silo pair
    /// (docs/safety/liveness.md#sleeping-groups): a sleeping group has no heartbeats of its own, and the others need
    /// not wait for a timeout of their own. Called by the ticker only.
    /// </summary>
    public void WatchSilos(ChannelHub channels)
    {
        foreach (var (peer, channel) in channels.Senders)
        {
            // The channel has waited for half an election timeout by then, longer for a silo that always takes its
            // time, or the silo's process is known to be gone.
            if (channel.SilentSince is not { } since)
            {
                _lost.TryRemove(peer, out _);
            }
            else if (clock.Now - since >= lostAfter && _lost.TryAdd(peer, true))
            {
                PostSiloChanged(peer, isLost: true);
            }
        }
    }

    /// <summary>Forgets a silo whose channel was dropped. Runs on the channels' scheduler.</summary>
    public void Forget(string peer)
    {
        _reached.TryRemove(peer, out _);
        _lost.TryRemove(peer, out _);
        _processes.Remove(peer);
    }

    /// <inheritdoc/>
    public void Refused(string peer, DropReason reason, string detail)
    {
        metrics.Dropped(reason);
        LogChannelRefused(logger, silo, peer, reason, detail);
    }

    /// <inheritdoc/>
    void IChannelSink.ProcessChanged(string peer, PeerProcess source)
    {
        _processes[peer] = source;
        ProcessChanged?.Invoke(peer, source);
    }

    /// <inheritdoc/>
    void IChannelSink.SessionBegun(string peer) => TellClients(peer);

    /// <inheritdoc/>
    void IChannelSink.Deliver(string peer, in ChannelItem item)
    {
        var id = new RaftGroupId(item.GroupName, item.GroupIndex);
        if (!groups.TryFind(id, out var group))
        {
            Refused(peer, DropReason.UnknownGroup, $"{id} is not known here");
        }
        else if (item.GroupIncarnation != group.Descriptor.Incarnation)
        {
            Refused(peer, DropReason.OtherIncarnation, $"{id} is of another incarnation there; was it re-created?");
        }
        else if (!item.To.IsNone)
        {
            DeliverToReplica(peer, group, item);
        }
        else if (
            item.ToIncarnation.Store != default
            && new StoreIdentity(item.ToIncarnation.Store, item.ToIncarnation.OpenCounter) != incarnation
        )
        {
            Refused(peer, DropReason.OtherLife, $"{id} answer for an earlier incarnation");
        }
        else
        {
            try
            {
                group.Client.Receive(item);
            }
            catch (WireFormatException exception)
            {
                Refused(peer, DropReason.Malformed, exception.Message);
            }
        }
    }

    /// <inheritdoc/>
    void IChannelEvents.PeerReached(string peer, StoreIdentity incarnation)
    {
        if (!_reached.TryGetValue(peer, out var isReached) || !isReached)
        {
            _reached[peer] = true;
            LogChannelReached(logger, silo, peer, incarnation);
            PostSiloChanged(peer, isLost: false);
        }
    }

    /// <inheritdoc/>
    void IChannelEvents.SendFailed(string peer, Exception exception)
    {
        if (_reached.TryGetValue(peer, out var isReached) && isReached)
        {
            LogLaneBroken(logger, silo, peer, exception.Message);
        }
    }

    /// <inheritdoc/>
    void IChannelEvents.PeerUnreachable(string peer)
    {
        if (!_reached.TryGetValue(peer, out var wasReached) || !wasReached)
        {
            return;
        }

        _reached[peer] = false;
        TicksNeeded?.Invoke();
        TellClients(peer);
        foreach (var group in groups.All.Where(group => !group.Descriptor.ReplicaOn(peer).IsNone))
        {
            group.Replica?.Post(new ReplicaWork(ReplicaWorkKind.Unreachable, Silo: peer));
        }
    }

    private void TellClients(string peer)
    {
        foreach (var group in groups.All.Where(static group => !group.Client.IsIdle))
        {
            if (group.Descriptor.ReplicaOn(peer) is { IsNone: false } replica)
            {
                group.Client.OnChannelBroken(replica);
            }
        }
    }

    private void DeliverToReplica(string peer, GroupRuntime group, in ChannelItem item)
    {
        var id = group.Descriptor.Id;
        var source = _processes.GetValueOrDefault(peer);
        if (!item.From.IsNone && check(group.Descriptor, item, source) is { } reason)
        {
            var isRemoved = group.Descriptor.Removed.Contains(item.From);
            Refused(
                peer,
                isRemoved ? DropReason.Removed : DropReason.UnboundStore,
                $"{id} from replica {item.From}, {reason}"
            );
        }
        else if (item.Kind is ChannelItemKind.Propose && source.Address is { } address && IsDeadAt(address))
        {
            // Another silo may have taken its work over (docs/safety/backups.md#batches). No answer would reach it.
            Refused(peer, DropReason.DeadProcess, $"{id} commands of {address}, which was declared dead");
        }
        else if (group.Replica is { } replica)
        {
            replica.Post(new ReplicaWork(ReplicaWorkKind.Item, Silo: peer, Payload: source.Address, Item: item));
        }
        else
        {
            Refused(peer, DropReason.NoReplica, $"{id} has no replica here");
        }
    }

    private void PostSiloChanged(string peer, bool isLost)
    {
        foreach (var group in groups.All)
        {
            if (
                group.Replica is { } replica
                && (replica.IsAsleep || isLost || replica.Leader.IsNone)
                && !group.Descriptor.ReplicaOn(peer).IsNone
            )
            {
                replica.PostSiloChanged(peer, isLost);
            }
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.ChannelReached,
        Level = LogLevel.Information,
        Message = "Channel {Silo} to {Peer}: answers, store {Store}."
    )]
    private static partial void LogChannelReached(ILogger logger, string silo, string peer, StoreIdentity store);

    [LoggerMessage(
        EventId = (int)RaftEvent.LaneBroken,
        Level = LogLevel.Information,
        Message = "Channel {Silo} to {Peer}: is broken and will be set up again: {Reason}"
    )]
    private static partial void LogLaneBroken(ILogger logger, string silo, string peer, string reason);

    [LoggerMessage(
        EventId = (int)RaftEvent.ChannelRefused,
        Level = LogLevel.Information,
        Message = "Channel {Silo} from {Peer}: rejected an item, {Reason}: {Detail}."
    )]
    private static partial void LogChannelRefused(
        ILogger logger,
        string silo,
        string peer,
        DropReason reason,
        string detail
    );
}
