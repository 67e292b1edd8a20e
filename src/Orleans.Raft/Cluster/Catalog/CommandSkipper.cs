using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// This silo's part in skipping commands on which a state machine throws (docs/safety/commands.md#skipped-commands).
/// The silo stores a promise beside the log before it sends the promise, and a decision before the replica goes past
/// the entry.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="store">Its log.</param>
/// <param name="groups">Its groups.</param>
/// <param name="keeper">Records promises, and starts replicas anew.</param>
/// <param name="control">Records the answers in the catalog.</param>
/// <param name="progress">Shows whether the silo's store is refused.</param>
internal sealed partial class CommandSkipper(
    RaftSiloSettings settings,
    ILogStore store,
    GroupRegistry groups,
    ReplicaKeeper keeper,
    ControlGroup control,
    SiloJoinProgress progress
)
{
    private readonly ILogger _logger = settings.Logger;

    /// <summary>Answers requests to skip a command, and makes replicas skip the commands that are decided.</summary>
    public async Task FollowAsync(Catalog known, CancellationToken cancellationToken)
    {
        if (progress.Refusal is not null)
        {
            // The store is refused: its replicas may lack what they acknowledged, and must not be restarted.
            return;
        }

        foreach (var group in groups.All)
        {
            if (
                group is not { Replica: { } replica, Log: not null }
                || group.Descriptor.Id == CatalogGroups.MetaId
                || replica.Ending is { IsCompleted: false }
                || progress.Void.Contains(replica.Group, replica.Id)
            )
            {
                continue;
            }

            if (replica.Ending is not null)
            {
                await RestartAsync(group, replica, cancellationToken);
                continue;
            }

            // Shortcut: this runs once a second for up to thousands of groups, which rarely have anything to skip.
            if (!known.Skipped.IsEmpty || !group.Skipped.IsEmpty || replica.HasWithdrawnPromise(known))
            {
                await FollowAsync(known, group, replica, cancellationToken);
            }
        }
    }

    private async Task FollowAsync(
        Catalog known,
        GroupRuntime group,
        Replica replica,
        CancellationToken cancellationToken
    )
    {
        var id = group.Descriptor.Id;
        foreach (
            var request in known
                .SkippedBy(id)
                .Where(request => !request.IsDecided && !request.Agreed.Contains(replica.Id))
        )
        {
            await AnswerAsync(known, group, replica, request, cancellationToken);
        }

        // A recorded request that the catalog lacks was withdrawn, unless the catalog is older than the request.
        var recordedSkips = group
            .Skipped.Select(note =>
                note.IsDecided
                    ? note
                    : known.Skipped.FirstOrDefault(note.IsSameRequest)
                        ?? (known.Version < note.RequestIndex ? note : null)
            )
            .OfType<SkippedCommand>()
            .ToImmutableArray();
        if (
            recordedSkips.Length != group.Skipped.Length
            || recordedSkips.Count(note => note.IsDecided) != group.Skipped.Count(note => note.IsDecided)
            || replica.HasWithdrawnPromise(known)
        )
        {
            group.Skipped = recordedSkips;
            await keeper.RecordMembersAsync(group, known.PlacementOf(id)!);
            await RestartAsync(group, replica, cancellationToken);
        }
    }

    private async Task AnswerAsync(
        Catalog known,
        GroupRuntime group,
        Replica replica,
        SkippedCommand request,
        CancellationToken cancellationToken
    )
    {
        var isRecorded = group.Skipped.Any(request.IsSameRequest);
        bool isPromised;
        try
        {
            isPromised =
                isRecorded
                || await replica.PromiseAsync(request).WaitAsync(PeerClient.Timeout, settings.Time, cancellationToken);
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            // Counts as neither a promise nor a refusal; the next round asks again.
            LogRequestFailed(request.Group, replica.Id, exception.Message);
            return;
        }

        if (isPromised && !isRecorded)
        {
            group.Skipped = group.Skipped.Add(request);
            await keeper.RecordMembersAsync(group, known.PlacementOf(request.Group)!);
        }

        MetaCommand command = isPromised
            ? new MetaCommand.AgreeToSkip(request, replica.Id)
            : new MetaCommand.RefuseToSkip(request, replica.Id);
        await control.TryProposeAsync(command, cancellationToken);
    }

    // A state machine that threw may have made only part of its changes. So a new instance starts from the stored
    // state, as after a restart of the silo.
    private async Task RestartAsync(GroupRuntime group, Replica former, CancellationToken cancellationToken)
    {
        // The old replica may hang, and the other groups must not wait for it. Each round tries again.
        var ending = former.EndAsync();
        if (!await ending.CompletesWithinAsync(PeerClient.Timeout, settings.Time, cancellationToken))
        {
            return;
        }

        await ending;
        var log = await store.OpenAsync(former.Group, cancellationToken);
        keeper.StartReplica(group, log, former.Id);
        LogStartsAnew(former.Group, former.Id, settings.Silo, string.Join(", ", group.Skipped));
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaStartsAnew,
        Level = LogLevel.Warning,
        Message = "Replica {Group} {Replica} on {Silo}: restarts. Commands that are skipped or may be skipped: "
            + "{Skipped}."
    )]
    private partial void LogStartsAnew(RaftGroupId group, ReplicaId replica, string silo, string skipped);

    [LoggerMessage(
        EventId = (int)RaftEvent.RequestFailed,
        Level = LogLevel.Debug,
        Message = "Replica {Group} {Replica}: the request for a promise to skip a command failed: {Reason}."
    )]
    private partial void LogRequestFailed(RaftGroupId group, ReplicaId replica, string reason);
}
