using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>The events of one write or clear.</summary>
/// <param name="outbox">The provider's outbox.</param>
/// <param name="taken">What the operation has taken, if the activation has an outbox for the state.</param>
/// <param name="change">The stream of its change, if the change feed is to have it.</param>
internal sealed class EventOperation(ProviderOutbox outbox, EventsOfWrite? taken, StreamId? change) : IAttachment
{
    private readonly StagedEvent[] _added = taken?.Events ?? [];
    private readonly InDoubtOutboxWrite[] _lost = taken?.Lost ?? [];
    private readonly List<(OutboxLane Lane, ReadOnlyMemory<byte> Event)> _events = [];
    private readonly WriteOrigin _origin = taken?.Origin
        ?? (DeliveryContext.IsSet ? WriteOrigin.Delivery : WriteOrigin.Outside);

    /// <summary>
    /// Whether the change is not published. It must still fit its stream, because the commit of a prepared change can't
    /// be refused any more.
    /// </summary>
    public bool IsQuiet { get; init; }

    /// <inheritdoc/>
    public bool HasStagedData => _added.Length > 0;

    /// <inheritdoc/>
    public bool FollowsInDoubt => _lost.Length > 0;

    /// <inheritdoc/>
    /// <remarks>The readers of the change feed do not unpack it.</remarks>
    public bool NeedsPlainPayload => change is not null;

    /// <inheritdoc/>
    public bool KeepsMemory => taken is { ResetsState: false };

    private int MaxBytes => LimitOf(outbox.Options, _origin);

    /// <summary>
    /// The size at which a lane is full for a write (docs/safety/events.md#cycles). A lane that is not full takes a
    /// whole write, so each limit is far enough below the next one that its writes can't reach that.
    /// </summary>
    public static int LimitOf(IOutboxOptions options, WriteOrigin origin) =>
        origin is WriteOrigin.Outside
            ? options.MaxOutboxBytes
            : int.CreateSaturating(
                (origin is WriteOrigin.Mixed ? 2L : 4L) * Math.Max(options.MaxOutboxBytes, options.MaxStateSize)
            );

    /// <summary>Checks that the events can go with a command, and finds their lanes.</summary>
    /// <exception cref="RaftException">They can't.</exception>
    public async ValueTask PrepareAsync(GrainCommand command, CancellationToken cancellationToken)
    {
        var options = outbox.Options;
        var size = command.Payload.Length + _added.Sum(static one => (long)one.Size);
        if (size > options.MaxStateSize)
        {
            taken?.Staged?.OnTooLarge();
            throw new RaftException(
                $"{(taken?.Staged is { } staged ? $"State '{staged.StateName}'" : "A state")} and its "
                    + $"{_added.Length} events are {size} bytes serialized; provider "
                    + $"'{outbox.Name}' takes up to {nameof(IOutboxOptions.MaxStateSize)} = "
                    + $"{options.MaxStateSize} for both together. Nothing was written."
                    + (
                        taken?.Staged is null
                            ? ""
                            : " ReadStateAsync discards the events and the changes that are not stored."
                    )
            );
        }

        foreach (var (provider, stream, encoded) in _added)
        {
            await AddAsync(provider, stream, encoded);
        }

        if (change is { } changes)
        {
            var provider = options.ChangeFeedProvider!;
            outbox
                .QueuesOf(provider)
                .RequireFit(changes, command.Key.Length + command.Payload.Length + ChangeFeedPayload.Overhead);
            if (!IsQuiet)
            {
                await AddAsync(provider, changes, new PendingEvent(IsChange: true, changes, default).Encode());
            }
        }

        async ValueTask AddAsync(string provider, StreamId stream, ReadOnlyMemory<byte> encoded)
        {
            var queue = await outbox.QueuesOf(provider).QueueOfAsync(stream, cancellationToken);
            _events.Add((new OutboxLane(provider, (ushort)queue), encoded));
        }
    }

    /// <summary>A command with the events, if there are any.</summary>
    public byte[] Encode(GrainCommand command)
    {
        // Such a clear has published its events if it was applied, and the state must not come back.
        foreach (var abandoned in _lost.Where(static one => one.Events == InDoubtOutboxWrite.Abandoned))
        {
            var accepted = command.Precondition.Operations.RemoveAll(one => one == abandoned.Operation);
            command = command with { Precondition = command.Precondition with { Operations = accepted } };
        }

        return _events.Count == 0
            ? command.Encode()
            : new OutboxWrite(command.Encode(), MaxBytes, _lost, _events).Encode(OutboxMessageKind.CountingWrite);
    }

    /// <summary>The exception for <see cref="GrainResult.OutboxFull"/>.</summary>
    public RaftBusyException Full(RaftGroupId group)
    {
        taken?.IsLaneFull = true;
        var limit =
            $"RaftGrainStorageOptions.{nameof(IOutboxOptions.MaxOutboxBytes)} = "
            + $"{outbox.Options.MaxOutboxBytes}"
            + (_origin is WriteOrigin.Outside ? "" : $" and the reserve for subscribers, together {MaxBytes}");
        return new(
            $"The outbox of group {group} is full for "
                + $"{string.Join(" or ", _events.Select(static one => one.Lane).Distinct())}: "
                + $"{limit} bytes of events wait for that queue, which is full, unavailable or "
                + "overloaded. Nothing was written. 'orleans-raft stream list' shows the queues."
        );
    }

    /// <inheritdoc/>
    public void ThrowIfRefused(in GrainAnswer answer, RaftGroupId group)
    {
        if (answer.Result is GrainResult.OutboxFull)
        {
            throw Full(group);
        }
    }

    /// <inheritdoc/>
    public void OnUnknown(OperationId operation) => taken?.Unknown = operation;
}
