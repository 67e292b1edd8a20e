using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>Makes what a silo has of a group: its client, and its replica.</summary>
/// <param name="silo">What all replicas of the silo have in common.</param>
/// <param name="client">Makes the settings of a family's clients.</param>
/// <param name="node">Settings of a family's nodes; the factory adds the replica's number and a seed.</param>
/// <param name="outlet">What replicas and clients send through.</param>
/// <param name="scheduler">Runs new replicas.</param>
/// <param name="clock">Their clock.</param>
/// <param name="logger">Their logger.</param>
internal sealed class ReplicaFactory(
    SiloSettings silo,
    Func<string, GroupClientSettings> client,
    Func<string, RaftConfig> node,
    IFrameSender outlet,
    IReplicaScheduler scheduler,
    IReplicaClock clock,
    ILogger logger
)
{
    // One for all groups of a family: a silo has thousands of groups.
    private readonly ConcurrentDictionary<string, GroupClientSettings> _clients = new(StringComparer.Ordinal);

    /// <summary>A replica was made.</summary>
    public event Action? Started;

    /// <summary>Runs new replicas, and those whose own scheduler has gone.</summary>
    public IReplicaScheduler Scheduler { get; set; } = scheduler;

    /// <summary>A number that no other incarnation of the silo has drawn, as far as chance goes.</summary>
    public static long RandomNumber() => (long)(Platform.Current.NewNumber() % int.MaxValue) * (1L << 31);

    /// <summary>Makes a group without a replica.</summary>
    public GroupRuntime NewGroup(GroupDescriptor group) =>
        new(group, _clients.GetOrAdd(group.Id.Name, client), outlet, silo.Incarnation, PoolScheduler.Instance, clock);

    /// <summary>Makes the silo's replica of a group.</summary>
    /// <param name="group">The group; its skipped commands are recorded already.</param>
    /// <param name="log">The replica's log, opened for it.</param>
    /// <param name="machine">Its state machine.</param>
    /// <param name="id">Its number.</param>
    public Replica Start(GroupRuntime group, GroupLog log, object machine, ReplicaId id)
    {
        var settings = new ReplicaSettings
        {
            Group = group.Descriptor,
            Node = node(group.Descriptor.Id.Name) with { Id = id, ElectionSeed = (ulong)RandomNumber() },
            Log = log,
            State = ReplicaState.Of(
                machine,
                silo.StateStore,
                log.Generation,
                new ReplicaStoreId(silo.Incarnation.StoreId, id.Value)
            ),
            Skipped = group.Skipped,
            FirstReadContext = RandomNumber(),
            NeedTicks = group.NeedTicks,
            Silo = silo,
        };
        var replica = new Replica(settings, outlet, clock, Scheduler, group.Client, logger);
        if (group.Damaged == id)
        {
            replica.SetDamaged(true);
        }

        group.Log = log;
        group.Replica = replica;
        Started?.Invoke();
        return replica;
    }
}
