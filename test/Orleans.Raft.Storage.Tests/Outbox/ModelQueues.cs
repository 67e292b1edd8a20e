using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Streams;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Runtime;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>A stream provider's queues, with real state machines and no Raft.</summary>
internal sealed class ModelQueues(int count = 2, int maxRuns = 1000) : IRelayQueues
{
    public const string Name = "events";

    // A change gets its services from Orleans when it is deserialized. This client is never started.
    public static readonly Serializer Serializer = new ServiceCollection()
        .AddLogging()
        .AddOrleansClient(static _ => { })
        .BuildServiceProvider()
        .GetRequiredService<Serializer>();

    private readonly LocalGroup[] _groups =
    [
        .. Enumerable
            .Range(0, count)
            .Select(index => new LocalGroup(
                new SlotMachine(
                    LocalGroup.BirthOf(index, count) with
                    {
                        SlotRule = SlotRule.Grain,
                    },
                    new QueueMachine(maxRuns: maxRuns)
                )
            )),
    ];

    private long _index;

    public long MaxBytes { get; set; } = long.MaxValue;

    /// <summary>With an order, commands take time, and some arrive long after their sender has given up.</summary>
    public EventOrder? Order { get; set; }

    /// <summary>Every command so far.</summary>
    public List<(int Queue, byte[] Content)> Sent { get; } = [];

    public IRelayQueues WithReserve => this;

    public int CountRows => _groups.Sum(static group => group.Rows.Count);

    public static byte[] PayloadOf(object item) => EventPayload.Encode(Serializer, [item], null);

    /// <summary>The lanes of a group that need a relay, and their heads.</summary>
    public static async Task<(OutboxLane Lane, OutboxHead Head)[]> LanesOfAsync(IRaftGroup group)
    {
        var query = new OutboxMessage(OutboxMessageKind.Lanes).Encode();
        var page = OutboxPage.Decode(group.Id, await group.ReadAsync(query, RaftReadOptions.Linearizable, default));
        return
        [
            .. page.Rows.Select(row =>
                (OutboxKeys.LaneOf(row.Key.Span), OutboxHead.Decode(row.Value.ToArray(), page.Slots))
            ),
        ];
    }

    /// <summary>Carries a page of each lane of some groups; true if none had anything.</summary>
    public async Task<bool> CarryAsync(params IRaftGroup[] groups)
    {
        var isIdle = true;
        foreach (var group in groups)
        {
            foreach (var (lane, _) in await LanesOfAsync(group))
            {
                var maxEvents = Order?.Random.Next(4) == 0 ? 1 : OutboxPage.MaxRows;
                await new LaneForwarder(Serializer, TimeProvider.System).CarryAsync(
                    group,
                    lane,
                    this,
                    maxEvents,
                    default
                );
                isIdle = false;
            }
        }

        return isIdle;
    }

    public T[] EventsOf<T>(StreamId stream) =>
        [
            .. from row in _groups[QueueKeys.QueueOf(stream, count)].Rows
            where row.Key[0] == QueueKeys.Of(0, 1).Entry(0)[0]
            let entry = QueueEntry.Decode(row.Value)
            where entry.StreamId == stream
            select (T)Serializer.Deserialize<object[]>(EventPayload.Decode(entry.Payload).Events.Span)![0],
        ];

    public void RequireFit(StreamId stream, int bytes) => EventPayload.RequireFit(Name, stream, bytes, 64 << 10);

    // The model has no subscribers, so every key fits.
    public void RequireFittingKey(StreamId stream) { }

    public ValueTask<int> QueueOfAsync(StreamId stream, CancellationToken cancellationToken) =>
        new(QueueKeys.QueueOf(stream, count));

    public async ValueTask<bool> TryRelayAsync(int queue, byte[] content, CancellationToken cancellationToken)
    {
        Sent.Add((queue, content));
        if (Order?.Random.Next(6) == 0)
        {
            _ = ApplyLaterAsync(Order.Random.Next(200));
            throw new OutcomeUnknownException("The queue did not answer.");
        }

        return await ApplyLaterAsync(Order?.Random.Next(4) ?? 0);

        async Task<bool> ApplyLaterAsync(int turns)
        {
            await (Order?.YieldAsync(turns) ?? Task.CompletedTask);
            return Apply(queue, content);
        }
    }

    public bool Apply(int queue, byte[] content)
    {
        var command = new QueueCommand(QueueCommandKind.Relay, new((ushort)count, MaxBytes, false), 0, content);
        var bytes = _groups[queue]
            .ApplyAlone(new CommandPosition(1, ++_index, 0), command.For(QueueKeys.Of(queue, count)).Encode());
        return RowAnswer.TryDecode(bytes, out var answer) && answer.Result is RowResult.Done;
    }
}
