using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Checks each batch of rows that a replica applies: that no slot has two owners, that records and bases match, and
/// that queues are bounded.
/// </summary>
internal sealed class RowMonitor
{
    private const int MostInInbox = 10_000;

    private readonly SimCluster _cluster;

    // Of each group, the facts of the replica that is furthest ahead.
    private readonly Dictionary<RaftGroupId, (long Index, GroupConstants Constants)> _latest = [];

    // The largest size at which a restore or a split has left a lane, in any group. Its bound counts from there.
    private readonly Dictionary<OutboxLane, long> _inherited = [];

    public RowMonitor(SimCluster cluster)
    {
        _cluster = cluster;
        cluster.Applied += OnApplied;
    }

    /// <summary>Is raised in the leader's silo when a split has made progress.</summary>
    public event Action<SplitProgress>? SplitStep;

    /// <summary>False while a recovery may take a group back to slots that it has given up.</summary>
    public bool ComparesOwners
    {
        get;
        set
        {
            field = value;
            _latest.Clear();

            // A new replica may replay the log from its start, with slots that the group has long given up.
            var present =
                from silo in _cluster.Active
                from replica in silo.Replicas
                let facts = replica.Rows?.Get(GroupConstants.Key)
                where facts is not null
                let index = silo.Machine.Disk.States!.GetApplied(replica.Generation).Position.Index
                orderby index descending
                select (replica.Group, index, facts);
            foreach (var (group, index, facts) in present)
            {
                CompareOwners(group, index, GroupConstants.Decode(facts));
            }
        }
    } = true;

    /// <summary>Requires that each group serves exactly the slots that the catalog gives it, once no split is under way.</summary>
    public async Task CheckOwnersAsync()
    {
        foreach (var family in _cluster.Catalog!.Families)
        {
            foreach (var (index, slots) in family.Slots().Index())
            {
                var group = new RaftGroupId(family.Name, index);
                var status = SplitCodec.ReadAnswer(
                    await _cluster.InsistAsync($"{group} cannot be read", async silo =>
                        await silo
                            .Local.Groups.Get(group)
                            .ReadAsync(SplitCodec.Status, RaftReadOptions.Linearizable, default)
                    )
                );
                if (
                    (status.First, status.Count) != (slots.First, slots.Count)
                    && !family.Unfinished.Any()
                    && _cluster.Catalog.FamilyOf(family.Name)!.Count == family.Count
                )
                {
                    throw new ViolationException(
                        $"{group} serves {status.Count} slots from {status.First}, and should serve {slots}"
                    );
                }
            }
        }
    }

    private void OnApplied(SimMachine machine, StateBatch batch)
    {
        Replica? found = null;
        foreach (var (key, value) in batch.Rows)
        {
            if (
                key is [StateKeys.User, ..]
                && batch.Applied is { } applied
                && (found ??= machine.Silo!.Replicas.FirstOrDefault(one => one.Generation == batch.Generation))
                    is { } replica
            )
            {
                CheckBase(replica, batch, key.AsSpan(1));
                if (value is not null)
                {
                    Check(machine.Silo!, replica, applied.Position.Index, key.AsSpan(1), value);
                }
            }
        }

        Bound(found?.InboxCount ?? 0, MostInInbox, "the inbox", found);
    }

    private void Check(SimSilo silo, Replica replica, long index, ReadOnlySpan<byte> key, byte[] value)
    {
        if (key.SequenceEqual(GroupConstants.Key))
        {
            CompareOwners(replica.Group, index, GroupConstants.Decode(value));
        }
        else if (key is [0, 1] && replica.IsLeader)
        {
            var progress = SplitProgress.Parser.ParseFrom(value);
            _cluster.World.Tell($"split: {replica.Group} is {progress.Stage}, round {progress.Round}", isDetail: true);
            _cluster.World.Count(
                $"split: {progress.Stage}{(progress is { Stage: SplitStage.Sending, Round: > 1 } ? " again" : "")}"
            );
            SplitStep?.Invoke(progress);
        }
        else if (replica.Group.Name == SiloServices.Storage && key.StartsWith(OutboxKeys.Heads.From.Span))
        {
            var options = silo
                .Services.GetRequiredService<IOptionsMonitor<RaftGrainStorageOptions>>()
                .Get(SiloServices.Storage);
            var (head, lane) = (OutboxHead.Decode(value, default), OutboxKeys.LaneOf(key));
            _inherited[lane] = Math.Max(_inherited.GetValueOrDefault(lane), head.Term == 0 ? head.Bytes : 0);
            Bound(
                head.Bytes,
                _inherited[lane] + (5L * Math.Max(options.MaxOutboxBytes, options.MaxStateSize)),
                "a lane of the outbox",
                replica
            );
        }
        else if (
            replica.Group.Name.StartsWith(FamilySettings.Streams, StringComparison.Ordinal) && QueueKeys.IsHead(key)
        )
        {
            // Subscribers have a reserve of the same size.
            Bound(
                QueueHead.Decode(value).Bytes,
                2 * silo.Services.GetRequiredService<StreamQueues>().Options.MaxQueueBytes,
                "the queue",
                replica
            );
        }
    }

    private void CheckBase(Replica replica, StateBatch batch, ReadOnlySpan<byte> key)
    {
        if (
            replica.Group.Name != SiloServices.Storage
            || !(RecordRow.IsRecord(key) || BaseRow.IsBase(key))
            || replica.Rows is not { } rows
        )
        {
            return;
        }

        byte[] baseKey = [StoredTags.StateRows.Base, .. key[1..]];
        var (named, stored) = (
            RecordRow.Find(rows, RecordRow.KeyOf(key[1..]))?.BaseId ?? 0,
            new ByteReader(rows.Get(baseKey)).UInt64()
        );
        if (named != 0 && !batch.Rows.ContainsKey(StateKeys.OfUser(baseKey)))
        {
            _cluster.World.Count(RarePaths.StatePatched);
        }

        // The source of a split deletes the rows that it has given up one by one.
        if (named != stored && GroupConstants.Decode(rows.Get(GroupConstants.Key)!) is var constants)
        {
            var layout = StateMachineFactory.LayoutOf(
                new(replica.Group, 0, default, 0) { SlotRule = constants.Rule },
                _cluster.Mix.ServiceId
            );
            if (constants.Owns((ushort)layout.SlotOf(key)))
            {
                _cluster.World.Fail($"a record of {replica.Group} names the base {named:x}, and has {stored:x}");
            }
        }
    }

    private void CompareOwners(RaftGroupId group, long index, GroupConstants constants)
    {
        if (!ComparesOwners || index <= _latest.GetValueOrDefault(group).Index)
        {
            return;
        }

        _latest[group] = (index, constants);
        foreach (var (other, (_, its)) in _latest.Where(one => one.Key.Name == group.Name && one.Key != group))
        {
            if (
                constants.Slots is [var mine]
                && its.Slots is [var theirs]
                && mine.First <= theirs.Last
                && theirs.First <= mine.Last
            )
            {
                _cluster.World.Fail($"slots have two owners: {group} serves {mine}, and {other} serves {theirs}");
            }
        }
    }

    private void Bound(long size, long most, string what, Replica? replica)
    {
        if (size > most)
        {
            _cluster.World.Fail($"{what} of {replica?.Group} has grown to {size}, beyond its bound of {most}");
        }
    }
}
