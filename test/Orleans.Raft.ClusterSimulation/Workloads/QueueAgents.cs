using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Stands for Orleans' pulling agents. On the silo of a queue's leader, an agent delivers each entry until it
/// succeeds, and stores checkpoints. The agent of a new leader begins at the last checkpoint, and repeats deliveries.
/// </summary>
internal sealed class QueueAgents(SimCluster cluster, Func<string, long, Payment, Task<bool>> deliver)
{
    private const int EntriesPerCheckpoint = 8;

    private readonly World _world = cluster.World;
    private bool _isStopped;

    /// <summary>Whether subscribers sometimes fall behind, so that queues and outboxes fill up.</summary>
    public bool MayRest { get; set; } = cluster.Mix.HasTinyQueues;

    /// <summary>The events of the change feed, which has one stream, by their numbers.</summary>
    public SortedDictionary<long, RaftStateChange> Changes { get; } = [];

    public void Start()
    {
        foreach (var index in Enumerable.Range(0, cluster.Mix.Queues))
        {
            _world.Spawn(() => RunAsync(index));
        }
    }

    public void Stop() => _isStopped = true;

    public string? FindUndelivered() =>
        Enumerable
            .Range(0, cluster.Mix.Queues)
            .Where(index => cluster.LeaderOf(IdOf(index)) is not { } leader || ReadFrom(leader, index, 0) is not [])
            .Select(index => $"{IdOf(index)} has no leader, or has undelivered entries")
            .FirstOrDefault();

    private static RaftGroupId IdOf(int queue) => new($"{FamilySettings.Streams}-{SiloServices.Streams}", queue);

    private async Task RunAsync(int index)
    {
        for (var (former, position) = (default(SimSilo), 0L); !_isStopped; )
        {
            if (cluster.LeaderOf(IdOf(index)) is not { } leader || ReadFrom(leader, index, 0) is null or [])
            {
                await _world.WaitAsync(MayRest && _world.Random.Percent(2) ? Seconds(20) : Millis(200));
                continue;
            }

            (former, position) = (leader, leader == former ? position : 0);
            foreach (var (number, entry) in ReadFrom(leader, index, position)!)
            {
                var events = SiloServices.Serializer.Deserialize<object[]>(EventPayload.Decode(entry.Payload).Events)!;
                if (events.Single() is RaftStateChange change)
                {
                    Changes[number] = change;
                }

                while (events[0] is Payment payment && !await deliver(entry.StreamId.GetKeyAsString(), number, payment))
                {
                    await _world.WaitAsync(Millis(300));
                }

                position = number + 1;
            }

            await Outcomes.OfAsync(
                leader.Process.CallAsync(async () =>
                {
                    var queues = await leader.Services.GetRequiredService<StreamQueues>().FindAsync(default);
                    await queues[index]
                        .ProposeAsync(
                            QueueCommandKind.Checkpoint,
                            0,
                            new QueueCheckpoint(position, []).Encode(),
                            default
                        );
                })
            );
            await _world.WaitAsync(Millis(20));
        }
    }

    // The next undelivered entries; null if the replica cannot be read.
    private List<(long Number, QueueEntry Entry)>? ReadFrom(SimSilo leader, int index, long position)
    {
        if (leader.Local.Opened.Groups.ReplicaOf(IdOf(index))?.Rows is not { } rows)
        {
            return null;
        }

        var queue = new LocalQueue(QueueKeys.Of(index, cluster.Mix.Queues), () => rows);
        var (head, entries) = (queue.ReadHead(), new List<(long, QueueEntry)>());
        position = Math.Max(position, head.Undelivered);
        while (
            position < head.Next && entries.Count < EntriesPerCheckpoint && queue.ReadEntryFrom(position) is { } next
        )
        {
            entries.Add(next);
            position = next.Number + 1;
        }

        return entries;
    }
}
