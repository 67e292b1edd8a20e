using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The changes to the catalog that no operator asks for, and their counterpart in this silo's channels.
/// <para>
/// Every silo registers with the catalog, including workers that an autoscaler replaces all day under new names.
/// If they stayed, the catalog would grow without bound, each silo would keep a channel to each of them, and one that
/// left with older binaries would hold the feature level down for good. So each silo drops its channels to silos that
/// have left, and the control group's leader deletes them from the catalog. A silo that was only away registers
/// itself again. Besides, each silo declares its zone and whether it is a holder, and the leader keeps the control
/// group as fault-tolerant as the families.
/// </para>
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="control">Changes the catalog.</param>
/// <param name="roster">Knows which silos have left.</param>
/// <param name="members">Knows which silos run.</param>
/// <param name="channels">This silo's channels.</param>
internal sealed partial class CatalogMaintenance(
    RaftSiloSettings settings,
    ControlGroup control,
    SiloRoster roster,
    IClusterMembers members,
    ChannelHub channels
)
{
    // Bounds the size of one command, and the requests that precede it.
    private const int MaxSilosPerRound = 256;

    private readonly List<CatalogStep.RecordEvent> _voteEvents = [];

    /// <summary>One round. What is refused or not decided is planned again in the next.</summary>
    public async Task RunAsync(Catalog known, CancellationToken stopping)
    {
        foreach (var (peer, channel) in channels.Senders)
        {
            if (channel.SilentSince is not null && !roster.IsNeeded(peer) && members.IsGone(peer))
            {
                channels.Drop(peer);
            }
        }

        var absent = roster.FindAbsent(known).Where(static silo => silo.IsLasting).Select(static silo => silo.Silo);
        if (Declare(known).ToArray() is [_, ..] declarations)
        {
            await control.TryProposeAsync(new CatalogChange(null, [.. declarations]), stopping);
            return;
        }

        await RecordVotesAsync(known, stopping);

        if (control.IsLeader)
        {
            await RemoveAbsentAsync(known, absent, stopping);
        }

        if (control.IsLeader && ClusterPlanner.GrowControlGroup(known, members.IsActive) is { IsEmpty: false } steps)
        {
            var outcome = await control.TryProposeAsync(new CatalogChange(known.Version, steps), stopping);
            if (outcome is (true, null) && steps[0] is CatalogStep.Move move)
            {
                LogControlGroupGrows(settings.Logger, settings.Silo, string.Join(", ", move.Change.Add));
            }
        }
    }

    // The voters' group has moved the votes already, and the records only complete the list of events. A vote often moves
    // while the control group elects a leader, so they are repeated. The version keeps them from being listed twice.
    private async Task RecordVotesAsync(Catalog known, CancellationToken stopping)
    {
        _voteEvents.RemoveAll(eventStep => known.Events.Any(listed => listed.Time == eventStep.Event.Time));
        if (_voteEvents.Count == 0 && settings.Vote is { } vote)
        {
            var now = settings.Time.GetUtcNow();
            _voteEvents.AddRange(
                vote.TakeMoves().Select(move => new CatalogStep.RecordEvent(new(StepKind.Other, move) { Time = now }))
            );
        }

        if (_voteEvents.Count > 0)
        {
            await control.TryProposeAsync(new CatalogChange(known.Version, [.. _voteEvents]), stopping);
        }
    }

    private IEnumerable<CatalogStep> Declare(Catalog known)
    {
        if (known.BindingOf(settings.Silo) is not { } own || own.Process != settings.Process)
        {
            yield break;
        }

        var holderSetting = roster.OwnSettingIn(known);
        if (holderSetting != own.HolderSetting)
        {
            yield return new CatalogStep.Declare(settings.Silo, settings.Process, holderSetting);
        }

        var zone = settings.Placement().Zone;
        if (zone != own.Zone)
        {
            yield return new CatalogStep.Locate(settings.Silo, zone);
        }
    }

    private async Task RemoveAbsentAsync(Catalog known, IEnumerable<SiloBinding> absent, CancellationToken stopping)
    {
        var due = absent
            .Where(silo => ClusterPlanner.IsForgotten(known, silo) || ClusterPlanner.IsSetAside(known, silo))
            .Take(MaxSilosPerRound)
            .ToList();

        // A silo registers before membership shows it, and may take long to join.
        var answering = await roster.AskAsync(due);
        due.RemoveAll(silo => answering.ContainsKey(silo.Silo));

        var forgotten = due.Where(silo => ClusterPlanner.IsForgotten(known, silo))
            .Select(static silo => silo.Silo)
            .ToArray();
        if (forgotten.Length > 0)
        {
            var change = new CatalogChange(
                known.Version,
                [.. forgotten.Select(static silo => new CatalogStep.Forget(silo))]
            );
            if (await control.TryProposeAsync(change, stopping) is (true, null))
            {
                LogForgotten(settings.Logger, settings.Silo, string.Join(", ", forgotten));
            }
        }

        foreach (var silo in due.Where(silo => ClusterPlanner.IsSetAside(known, silo)))
        {
            if (
                await control.TryProposeAsync(new MetaCommand.Move { Retire = silo.Silo, IsGone = true }, stopping)
                is not
                (true, null)
            )
            {
                return;
            }

            LogSetAside(settings.Logger, settings.Silo, silo.Silo);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.SilosForgotten,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: deletes {Gone} from the catalog. They have left, are not holders and have no "
            + "replicas."
    )]
    private static partial void LogForgotten(ILogger logger, string silo, string gone);

    [LoggerMessage(
        EventId = (int)RaftEvent.GoneRetired,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: takes {Gone} out of service until it returns. It is gone and has no replicas, and "
            + "must not delay the cluster's upgrade."
    )]
    private static partial void LogSetAside(ILogger logger, string silo, string gone);

    [LoggerMessage(
        EventId = (int)RaftEvent.ControlGroupGrows,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: adds replicas of $meta/0 on {Targets}, so that it survives as many failures as the "
            + "groups with the most copies."
    )]
    private static partial void LogControlGroupGrows(ILogger logger, string silo, string targets);
}
