using System.Collections.Immutable;

namespace Orleans.Raft;

/// <summary>
/// Shows and manages the cluster's groups, from any silo:
/// <c>grains.GetGrain&lt;IRaftManagementGrain&gt;(0)</c>. Its answers are put together from all silos that answer
/// within two seconds. Unless <see cref="Configuration.RaftOptions.AllowClientManagement"/> is set, every call of an
/// external client fails with a <see cref="RaftException"/>.
/// </summary>
/// <example>
/// <code>
/// using Orleans.Raft;
///
/// var management = grains.GetGrain&lt;IRaftManagementGrain&gt;(0);
/// await management.AddSiloAsync("s4");
/// Console.WriteLine(await management.DescribeAsync());
/// </code>
/// </example>
[Alias("Orleans.Raft.IRaftManagementGrain")]
public interface IRaftManagementGrain : IGrainWithIntegerKey
{
    /// <summary>All groups, the meta group (<c>$meta/0</c>) included.</summary>
    /// <exception cref="RaftUnavailableException">The called silo does not know the cluster's groups yet: the
    /// message has what it waits for.</exception>
    [Alias("GetGroups")]
    Task<ImmutableArray<RaftGroupStatus>> GetGroupsAsync();

    /// <summary>One group.</summary>
    /// <exception cref="RaftException">There is no such group.</exception>
    [Alias("GetGroup")]
    Task<RaftGroupStatus> GetGroupAsync(string name, int index);

    /// <summary>
    /// All silos that the cluster knows: those that start or run, and those that are bound to a store. A silo that is no
    /// holder and has no replica is forgotten once it has been gone for <c>RaftOptions.ReplacementDelay</c>.
    /// </summary>
    [Alias("GetSilos")]
    Task<ImmutableArray<RaftSiloStatus>> GetSilosAsync();

    /// <summary>Hands a group's leadership to the replica on a silo; completes when that replica leads.</summary>
    /// <exception cref="RaftException">The silo holds no voter of the group, or its replica did not become the leader
    /// within the request timeout.</exception>
    [Alias("TransferLeadership")]
    Task TransferLeadershipAsync(string name, int index, string silo);

    /// <summary>
    /// Checksums of all replicas of a group, all taken at the index of a checksum entry that is appended to the log.
    /// Each replica reads its whole state for this, while it continues its other work.
    /// </summary>
    /// <exception cref="RaftException">There is no such group, or it has no leader.</exception>
    [Alias("GetChecksums")]
    Task<ImmutableArray<RaftChecksum>> GetChecksumsAsync(string name, int index);

    /// <summary>
    /// Requests a replica of a group on a silo. Completes when the desired state is stored; the group's status shows
    /// how far it is.
    /// </summary>
    /// <remarks>
    /// This method does not wait for the replica. <see cref="IRaftGroup.AddReplicaAsync"/>, which is available in silos,
    /// waits until the replica has caught up and votes.
    /// </remarks>
    /// <exception cref="RaftException">The silo has a replica of the group already, or is not known; nothing was
    /// changed.</exception>
    [Alias("AddReplica")]
    Task AddReplicaAsync(string name, int index, string silo);

    /// <summary>
    /// Requests the removal of a group's replica from a silo. Completes when the desired state is stored.
    /// </summary>
    /// <exception cref="RaftException">The silo has no replica of the group, or has its only replica; nothing was
    /// changed.</exception>
    [Alias("RemoveReplica")]
    Task RemoveReplicaAsync(string name, int index, string silo);

    /// <summary>Requests that a group's replica moves. Completes when the desired state is stored.</summary>
    /// <exception cref="RaftException">The move is impossible; nothing was changed.</exception>
    [Alias("ReplaceReplica")]
    Task ReplaceReplicaAsync(string name, int index, string oldSilo, string newSilo);

    /// <summary>
    /// Takes a silo into service and makes it a holder. The silo gets a replica of each group that has too few, and its
    /// share of the other replicas, taken from the silos that hold the most. Completes when the desired state is
    /// stored; the status of silos and groups shows the progress. A silo that is being drained or removed keeps the
    /// replicas that no other silo has taken over yet.
    /// </summary>
    /// <returns>Number of replicas that it will be given.</returns>
    /// <exception cref="RaftException">The silo has not run yet, or its <c>HoldsReplicas</c> is false; nothing was changed.</exception>
    /// <exception cref="RaftBusyException">A replica on the silo is leaving for another reason; nothing was changed.
    /// Try again when all groups are whole.</exception>
    [Alias("AddSilo")]
    Task<int> AddSiloAsync(string silo);

    /// <summary>
    /// Takes a silo out of service. Each of its replicas moves to a holder that has none of that group. If there is no
    /// such holder, it moves to another running silo, with a warning; if there is none either, the replica is removed.
    /// Completes when the desired state is stored. Once the silo holds no replica it can be stopped for good; if it is
    /// a voter of <c>UseRaftClustering</c>, give its vote to another silo first.
    /// </summary>
    /// <returns>Number of replicas that it will lose.</returns>
    /// <exception cref="RaftException">The silo is not known or holds the only replica of a group, or a group would
    /// have no majority on holders; nothing was changed.</exception>
    /// <exception cref="RaftBusyException">An earlier move is still under way, or silos are down that the move needs,
    /// and nothing was changed: ask again when all groups are fully replicated. During an upgrade it
    /// may also mean that other silos were removed at the same time; then the message names the one that is to be
    /// removed once more.</exception>
    [Alias("RemoveSilo")]
    Task<int> RemoveSiloAsync(string silo);

    /// <summary>
    /// Skips a command on which a group's state machine throws, so that the group continues without it.
    /// Completes when every replica has promised not to apply the command; the decision is then
    /// final on all replicas. Danger: the command's caller was told that the outcome is unknown, and the command will
    /// never take effect.
    /// </summary>
    /// <param name="name">The group's family.</param>
    /// <param name="index">The group's number in it.</param>
    /// <param name="entry">Index of the entry, as the fault of the group's replicas names it: the number after the
    /// slash.</param>
    /// <param name="command">Number of the command within the entry, as the fault names it.</param>
    /// <exception cref="RaftException">No replica has stopped there, a replica has applied the command, or a replica
    /// does not answer; nothing was changed.</exception>
    /// <exception cref="RaftUnavailableException">Not every replica has promised in time. The replicas that have
    /// promised keep waiting: repeat the call when all silos run.</exception>
    [Alias("SkipCommand")]
    Task SkipCommandAsync(string name, int index, long entry, int command);

    /// <summary>
    /// For each group that has no majority of running replicas: from which replica it would be recovered and what may be
    /// lost, or why it can't be recovered now. Changes nothing.
    /// </summary>
    /// <exception cref="RaftException">The group <c>$meta/0</c> has no majority either; use <c>orleans-raft recover</c>.</exception>
    [Alias("GetRecoveryPlans")]
    Task<ImmutableArray<RaftRecoveryPlan>> GetRecoveryPlansAsync();

    /// <summary>
    /// Restarts a group whose majority is lost for good from its best surviving replica, and gives it new replicas on
    /// running holders. Other groups are not affected. Completes when the decision is stored; the group serves again
    /// within seconds. Danger: acknowledged writes that the survivor had not received are lost, and all other replicas
    /// of the group are deleted, also on silos that return later.
    /// </summary>
    /// <param name="name">The group's family.</param>
    /// <param name="index">The group's number in it.</param>
    /// <param name="confirmation">The <see cref="RaftRecoveryPlan.Confirmation"/> of the group's plan. A group
    /// that continues empty serves nothing until a backup is restored. To let it serve without one, call this
    /// again with a text like <c>give up the data of orders/3</c>.</param>
    /// <exception cref="RaftException">The group has a majority, can't be recovered now, or its plan has changed;
    /// nothing was changed.</exception>
    [Alias("RecoverGroup")]
    Task RecoverGroupAsync(string name, int index, string confirmation);

    /// <summary>
    /// The autopilot's plan: the moves under way, the next steps, and the obstacles, each with its reason. Changes
    /// nothing, and works also while <c>$meta/0</c> has no majority.
    /// </summary>
    /// <exception cref="RaftUnavailableException">The called silo does not know the cluster's groups yet.</exception>
    [Alias("GetPlan")]
    Task<RaftPlan> GetPlanAsync();

    /// <summary>
    /// The last 200 steps of the autopilot and requests of operators, the oldest first. They are stored in the catalog,
    /// so they outlast restarts and changes of leader.
    /// </summary>
    /// <exception cref="RaftUnavailableException">The called silo does not know the cluster's groups yet.</exception>
    [Alias("GetEvents")]
    Task<ImmutableArray<RaftPlanStep>> GetEventsAsync();

    /// <summary>
    /// Whether a silo can be stopped now: every group and the membership table keep a majority without it. The answer
    /// reserves nothing, so check and stop one silo at a time.
    /// </summary>
    [Alias("CheckCanStop")]
    Task<RaftSiloCheck> CheckCanStopAsync(string silo);

    /// <summary>
    /// Whether a silo can be removed for good, with its data: it has no replica and no vote, and will be given no replica.
    /// </summary>
    [Alias("CheckRemovable")]
    Task<RaftSiloCheck> CheckRemovableAsync(string silo);

    /// <summary>
    /// Hands a group back to the autopilot. After a replica of a group was added, removed or replaced by hand, the group
    /// is pinned: the autopilot only repairs and drains it. Does nothing if the group is not pinned.
    /// </summary>
    /// <exception cref="RaftException">There is no such group.</exception>
    [Alias("UnpinGroup")]
    Task UnpinGroupAsync(string name, int index);

    /// <summary>
    /// Splits a group of grain states, reminders or journals while it serves: half of its slots move to a new group.
    /// Returns that group's index once the request is stored; <see cref="GetPlanAsync"/> shows the split until it is
    /// complete. This works in every mode of the autopilot, and can't be undone.
    /// </summary>
    /// <exception cref="RaftException">The group can't be split, or not now. The message says why.</exception>
    /// <exception cref="OutcomeUnknownException">The request may have been stored.</exception>
    [Alias("SplitGroup")]
    Task<int> SplitGroupAsync(string name, int index);

    /// <summary>
    /// Finishes an upgrade that <c>RaftOptions.HoldUpgrade</c> has held. The cluster then writes this release's formats,
    /// and its silos can no longer go back to an earlier release.
    /// </summary>
    /// <returns>False if there was nothing to finish.</returns>
    /// <exception cref="RaftException">A silo in service runs an earlier release, or does not answer.</exception>
    [Alias("FinishUpgrade")]
    Task<bool> FinishUpgradeAsync();

    /// <summary>
    /// In a cluster that has got a secret or certificates while it ran, closes the gateway and the reading of the
    /// membership table to clients that lack them, and disconnects those. This can't be undone, and may be repeated.
    /// </summary>
    /// <exception cref="RaftException">The ports are not yet closed to other silos. The message says why.</exception>
    /// <exception cref="OutcomeUnknownException">A running silo has not confirmed it.</exception>
    [Alias("ClosePorts")]
    Task ClosePortsAsync();

    /// <summary>Silos and groups as a table for a terminal.</summary>
    [Alias("Describe")]
    Task<string> DescribeAsync();
}
