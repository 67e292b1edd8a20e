using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Streams;

/// <summary>One queue of a provider, as any silo sees it.</summary>
internal sealed class StreamQueue
{
    private const long MaxReserve = 64 << 20;

    private readonly RowFamily _family;
    private readonly IFeatureHost _raft;
    private readonly QueueLimits _limits;

    public StreamQueue(RowFamily family, IFeatureHost raft, int index, QueueLimits limits)
    {
        _family = family;
        _raft = raft;
        _limits = limits;
        Id = new RaftGroupId(family.Name, index);
        Keys = QueueKeys.Of(index, limits.Queues);
        Local = new LocalQueue(Keys, () => Replica.Rows);
    }

    /// <summary>Its group.</summary>
    public RaftGroupId Id { get; }

    public QueueKeys Keys { get; }

    /// <summary>Its rows on this silo.</summary>
    public LocalQueue Local { get; }

    /// <summary>This silo's replica, if it has one.</summary>
    public LocalReplica Replica => new(_raft, Id);

    public bool IsLedHere => Replica.IsLeader;

    /// <summary>Set by the <see cref="QueueMonitor"/> while this silo leads the queue and that makes no progress.</summary>
    public StalledQueue? Stall { get; set; }

    /// <summary>For how long this silo has led the queue without a pulling agent, by the <see cref="QueueMonitor"/>.</summary>
    public TimeSpan WithoutAgent { get; set; }

    /// <summary>Of this silo's latest agent for the queue; null if it has had none.</summary>
    public SubscriberPositions? Positions { get; set; }

    /// <summary>Lets the group decide a command. False if its condition does not hold.</summary>
    /// <exception cref="OutcomeUnknownException">It may have been applied.</exception>
    /// <exception cref="RaftException">It was not applied.</exception>
    public ValueTask<bool> ProposeAsync(
        QueueCommandKind kind,
        ulong argument,
        ReadOnlyMemory<byte> content,
        CancellationToken cancellationToken
    ) => ProposeAsync(new QueueCommand(kind, _limits, argument, content), cancellationToken);

    /// <summary>Proposes a command that adds entries. False if the queue is full.</summary>
    /// <param name="kind">The command's kind.</param>
    /// <param name="content">Its content.</param>
    /// <param name="usesReserve">Whether the queue may exceed its limit, so that a subscriber can go on
    /// (docs/safety/events.md#cycles).</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public ValueTask<bool> AddAsync(
        QueueCommandKind kind,
        ReadOnlyMemory<byte> content,
        bool usesReserve,
        CancellationToken cancellationToken
    )
    {
        var reserve = usesReserve
            ? Math.Min(Math.Min(_limits.MaxBytes, MaxReserve), long.MaxValue - _limits.MaxBytes)
            : 0;
        return ProposeAsync(
            new QueueCommand(kind, _limits with { MaxBytes = _limits.MaxBytes + reserve }, 0, content),
            cancellationToken
        );
    }

    /// <summary>A linearizable read of one row; empty if there is none.</summary>
    public async Task<ReadOnlyMemory<byte>> ReadRowAsync(byte[] key, CancellationToken cancellationToken) =>
        await _family.ReadAsync(RowKey.HashOf(key), [KeyRange.OfKey(key)], cancellationToken) is [var row]
            ? row.Value
            : default;

    /// <summary>The rows of a range, of which each page is a linearizable read.</summary>
    public IAsyncEnumerable<Row> ReadRowsAsync(KeyRange range, CancellationToken cancellationToken) =>
        _family.ReadLiveAsync(RowKey.HashOf(Keys.Head), [range], cancellationToken);

    /// <summary>Lets a subscription pass an event. False if the entry is gone, or the dead letter does not fit.</summary>
    /// <param name="failure">The event and the subscription.</param>
    /// <param name="letter">The dead letter to keep; null for none.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public ValueTask<bool> SkipAsync(
        DeliveryFailure failure,
        QueueEntry? letter,
        CancellationToken cancellationToken
    ) => ProposeAsync(QueueCommandKind.Skip, 0, DeadLetters.EncodeSkip(failure, letter?.Encode()), cancellationToken);

    /// <summary>Keeps an event as a dead letter, however many the queue has. False if the entry is gone.</summary>
    public ValueTask<bool> ParkBeyondLimitAsync(
        DeliveryFailure failure,
        QueueEntry letter,
        CancellationToken cancellationToken
    ) =>
        ProposeAsync(
            new QueueCommand(
                QueueCommandKind.Skip,
                _limits with
                {
                    MaxBytes = long.MaxValue,
                },
                0,
                DeadLetters.EncodeSkip(failure, letter.Encode())
            ),
            cancellationToken
        );

    private async ValueTask<bool> ProposeAsync(QueueCommand command, CancellationToken cancellationToken)
    {
        await _family.RequireOpenAsync(cancellationToken);
        if (command.Kind is QueueCommandKind.Append or QueueCommandKind.Relay)
        {
            command = command with { Argument = QueueCommand.WithGaps };
        }

        command = command with { Limits = command.Limits with { MayHold = true } };

        // Checkpoints and expiry make room for the events that wait in line.
        var skipsLine =
            command.Kind is not (QueueCommandKind.Append or QueueCommandKind.Relay or QueueCommandKind.Skip);
        return (await _family.ProposeAsync(command.For(Keys), skipsLine, cancellationToken)).Result is RowResult.Done;
    }
}
