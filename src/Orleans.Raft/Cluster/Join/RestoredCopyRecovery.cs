using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Brings a silo back into its groups after it has started from a restored copy of its directory
/// (docs/safety/history.md#restored-copies).
/// </summary>
/// <remarks>
/// <para>
/// A copy that was taken after the silo's last start looks like the original, but its replicas have forgotten entries
/// that they acknowledged and votes that they gave. Such a replica is <em>void</em>: it must never run again. The silo
/// can't see that by itself. Another silo tells it (<see cref="RestoredCopyDetector"/>), or a leader's heartbeat shows it.
/// </para>
/// <list type="number">
/// <item>The silo stops all its replicas and records that in its record, so a restart changes nothing.</item>
/// <item>With a current catalog it lists the void replicas. From then on its headers say so, and the other silos accept
/// its messages again, since they can only come from new replicas.</item>
/// <item>For each void replica it asks the catalog to remove it, and then to add a new one on this silo. The group's
/// leader carries out both, so a replica's data is deleted only after a majority has gone on without it. Where there is
/// no such majority, the data stays: it may be the best that is left.</item>
/// </list>
/// </remarks>
/// <param name="settings">The silo.</param>
/// <param name="store">Its store.</param>
/// <param name="record">Its record.</param>
/// <param name="catalog">What is decided.</param>
/// <param name="control">Takes the changes of placements.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="progress">Shows the void replicas to the rest of the silo.</param>
internal sealed partial class RestoredCopyRecovery(
    RaftSiloSettings settings,
    ILogStore store,
    SiloRecord record,
    CatalogView catalog,
    ControlGroup control,
    GroupRegistry groups,
    SiloJoinProgress progress
)
{
    private const string Cause = "its directory was restored from a copy, and lacks writes that it had acknowledged";

    // Orders changes of progress.Void: evidence arrives on any thread, and everything else runs in the follower's loop.
    private readonly Lock _gate = new();
    private readonly ILogger _logger = settings.Logger;
    private readonly long? _opened = store.DurableSequence;

    /// <summary>What the silo's headers say of its log; null if the store has no sequence.</summary>
    public LogSequences? Sequences =>
        (_opened, store.DurableSequence) is ({ } opened, { } durable)
            ? new LogSequences(opened, durable, record.Value.Copies.ListedIn)
            : null;

    /// <summary>Reads which replicas are void. Called before the groups are opened.</summary>
    public async Task OpenAsync()
    {
        var copyState = record.Value.Copies;
        var resumed = copyState.Void.RemoveAll(static replica => replica.Stage is not VoidReplicaStage.Indispensable);
        if (settings.ResumesIrreplaceableReplicas && !copyState.IsAllVoid && !resumed.IsEmpty)
        {
            copyState = copyState with { Void = copyState.Void.RemoveRange(resumed) };
            await record.WriteAsync(record.Value with { Copies = copyState });
            LogResumed(settings.Silo, Name(resumed));
        }

        Publish(copyState);
        if (progress.Restoring is { } state)
        {
            LogReplacing(settings.Silo, state);
        }
    }

    /// <summary>Another silo has seen this store's log at a sequence that this opening did not find.</summary>
    public void OnShortOf(string peer, long mark)
    {
        // Batches that the peer sent before it learned of the list still have the result.
        if (record.Value.Copies.ListedIn != store.Identity.OpenCounter)
        {
            VoidAll($"{peer} has seen its log durable up to batch {mark}, and it was opened with batch {_opened}");
        }
    }

    /// <summary>A leader has counted entries of a replica that the replica's log does not have.</summary>
    public void OnEntriesLost(RaftGroupId group, ReplicaId replica, string evidence)
    {
        if (!progress.Void.Contains(group, replica))
        {
            VoidAll(evidence);
        }
    }

    /// <summary>
    /// Compares the log of the control group with another silo's catalog. If the log has never named a second replica,
    /// nothing can have been decided beyond its end.
    /// </summary>
    public void CompareLog(Catalog known, AppliedState applied)
    {
        var own = new SurvivingGroup(CatalogGroups.MetaId, record.Log, record.Value.Replica, applied, null);
        try
        {
            if (
                progress.Refusal is null
                && known.Version > own.Last.Index
                && !own.HasGap
                && own.ReadMembers().Named.SetEquals([own.Replica])
            )
            {
                OnEntriesLost(
                    own.Id,
                    own.Replica,
                    $"the catalog has reached entry {known.Version}, and its only replica's log ends at {own.Last}"
                );
            }
        }
        catch (CorruptionException)
        {
            // The replica meets the same damage, and stops.
        }
    }

    /// <summary>Stops the void replicas that run. True if there were none.</summary>
    public bool StopVoidReplicas()
    {
        var known = progress.Void;
        var running = known.IsEmpty
            ? []
            : groups
                .Replicas.Where(replica => !replica.HasEnded && known.Contains(replica.Group, replica.Id))
                .ToArray();
        foreach (var replica in running)
        {
            replica.PostFault($"Replica {replica.Group} on {settings.Silo} is stopped for good: {Cause}.");
        }

        return running.Length == 0;
    }

    /// <summary>Writes down that all replicas are void, if that has become known.</summary>
    public async Task RecordAsync()
    {
        if (progress.Void.IsAll && !record.Value.Copies.IsAllVoid)
        {
            await record.TryWriteAsync(record.Value.Copies with { IsAllVoid = true });
        }
    }

    /// <summary>One round of the replacement. Called once the store's registration is decided.</summary>
    /// <param name="known">The catalog that the silo has followed.</param>
    /// <param name="stopping">Ends the round.</param>
    public async Task ReplaceAsync(Catalog known, CancellationToken stopping)
    {
        if (progress.Void.IsEmpty || progress.Refusal is not null || !StopVoidReplicas())
        {
            return;
        }

        if (progress.IsSettled)
        {
            await TakeStepsAsync(known, stopping);
        }

        // The silo's own replica of the control group may be void, and then shows no change.
        var isUnderWay =
            progress.Void.IsAll
            || record.Value.Copies.Void.Any(static replica => replica.Stage is not VoidReplicaStage.Indispensable);
        if (isUnderWay && await control.TryReadAsync(stopping) is { } current)
        {
            catalog.Take(current);
        }
    }

    private static string Name(ImmutableArray<VoidReplica> replicas) =>
        string.Join(", ", replicas.Take(5).Select(static replica => replica.Group))
        + (replicas.Length > 5 ? $" and {replicas.Length - 5} more" : "");

    private async Task TakeStepsAsync(Catalog known, CancellationToken stopping)
    {
        var before = record.Value.Copies;
        var isListing = progress.Void.IsAll;
        var entries = isListing
            ? VoidReplicas.List(
                known,
                store.Identity.StoreId,
                groups.Replicas.Select(static replica => (replica.Group, replica.Id)),
                before.Void
            )
            : before.Void;
        var steps = entries
            .Select(entry =>
                VoidReplicas.Next(known, settings.Silo, entry, groups.ReplicaOf(entry.Group)?.Id ?? ReplicaId.None)
            )
            .ToArray();
        var copyState = before with
        {
            IsAllVoid = false,
            ListedIn = isListing ? store.Identity.OpenCounter : before.ListedIn,
            Void = [.. steps.Select(static step => step.Entry).OfType<VoidReplica>()],
        };
        if (isListing || !copyState.Void.SequenceEqual(before.Void))
        {
            // Before the proposal: after a restart only the record knows that a removed replica is to come back.
            if (!await record.TryWriteAsync(copyState))
            {
                return;
            }

            Publish(copyState, isListing);
            Report(before, copyState);
        }

        ImmutableArray<PlacementChange> changes =
        [
            .. steps.Select(static step => step.Change).OfType<PlacementChange>(),
        ];
        if (!changes.IsEmpty)
        {
            // A refusal means that the catalog has changed meanwhile; the next round plans by the new one.
            await control.TryProposeAsync(new MetaCommand.Move { Changes = changes }, stopping);
        }
    }

    private void VoidAll(string evidence)
    {
        lock (_gate)
        {
            if (progress.Void.IsAll)
            {
                return;
            }

            Publish(new RestoredCopyState { IsAllVoid = true });
        }

        StopVoidReplicas();
        LogRecognized(settings.Silo, settings.DataDirectory, evidence);
    }

    // Evidence that has arrived since the change was planned is kept, unless this change is the list that answers it.
    private void Publish(RestoredCopyState copyState, bool isListing = false)
    {
        lock (_gate)
        {
            if (isListing || !progress.Void.IsAll)
            {
                progress.Restoring = Describe(copyState);
                progress.Void = new VoidReplicas(copyState);
            }
        }
    }

    private void Report(RestoredCopyState before, RestoredCopyState after)
    {
        if (after.Void.IsEmpty)
        {
            LogReplaced(settings.Silo);
        }
        else if (after.Void.Except(before.Void).Any(static replica => replica.Stage is VoidReplicaStage.Indispensable))
        {
            LogReplacing(settings.Silo, progress.Restoring!);
        }
    }

    private string? Describe(RestoredCopyState copyState)
    {
        if (copyState.IsAllVoid)
        {
            return $"{Cause}. Its replicas are stopped, and are replaced once the other silos have a majority. If "
                + $"they are lost for good, or are too few for a majority, {settings.LastResort}";
        }

        var stuck = copyState.Void.RemoveAll(static replica => replica.Stage is not VoidReplicaStage.Indispensable);
        var moving = copyState.Void.RemoveAll(static replica => replica.Stage is VoidReplicaStage.Indispensable);
        return copyState.Void.IsEmpty
            ? null
            : Cause
                + (
                    moving.IsEmpty
                        ? ""
                        : $". The replicas of {Name(moving)} are replaced as soon as their groups have a majority without them"
                )
                + (
                    stuck.IsEmpty
                        ? ""
                        : $". The replicas of {Name(stuck)} stay stopped, because their groups have fewer than three replicas. "
                            + Remedies.CopyIrreplaceable().Clause
                );
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.CopyRecognized,
        Level = LogLevel.Critical,
        Message = "Raft on {Silo}: the directory {Directory} was restored from a copy, or its disk has lost synced "
            + "writes: {Evidence}. Its replicas are stopped. Each is replaced automatically where its group has a "
            + "majority without it; keep the other silos running."
    )]
    private partial void LogRecognized(string silo, string directory, string evidence);

    [LoggerMessage(
        EventId = (int)RaftEvent.CopyNotReplaced,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: {State}."
    )]
    private partial void LogReplacing(string silo, string state);

    [LoggerMessage(
        EventId = (int)RaftEvent.CopyReplaced,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: all replicas of the restored directory have been replaced by new ones."
    )]
    private partial void LogReplaced(string silo);

    [LoggerMessage(
        EventId = (int)RaftEvent.CopyResumed,
        Level = LogLevel.Critical,
        Message = "Raft on {Silo}: the replicas of {Groups} run from the restored directory, because "
            + "RaftOptions.ResumeIrreplaceableReplicas is set. Writes that no other replica has are lost."
    )]
    private partial void LogResumed(string silo, string groups);
}
