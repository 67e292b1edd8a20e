using Orleans.Configuration;

namespace Orleans.Raft.Storage.Provider;

/// <summary>The events of one read, write or clear, from its beginning until it is disposed.</summary>
internal sealed class EventOperation : IDisposable
{
    private readonly ProviderOutbox _outbox;
    private readonly StagedEvents? _staged;
    private readonly StagedEvent[] _added;
    private readonly StreamId? _change;
    private readonly LostWrite[] _lost;
    private readonly long _end;
    private readonly List<(OutboxLane Lane, ReadOnlyMemory<byte> Event)> _events = [];

    /// <summary>Begins an operation.</summary>
    /// <param name="outbox">The provider's outbox.</param>
    /// <param name="staged">The activation's events, if it has an outbox for the state.</param>
    /// <param name="added">Those that the operation takes.</param>
    /// <param name="change">The stream of its change, if the change feed is to have it.</param>
    public EventOperation(ProviderOutbox outbox, StagedEvents? staged, StagedEvent[] added, StreamId? change)
    {
        (_outbox, _staged, _added, _change) = (outbox, staged, added, change);
        (_lost, _end) = (staged?.Lost ?? [], staged?.End ?? 0);
        staged?.OnBegun();
    }

    /// <summary>Whether it takes events that the grain has added.</summary>
    public bool HasAdded => _added.Length > 0;

    /// <summary>Whether an earlier write with such events has an unknown outcome.</summary>
    public bool FollowsLostEvents => _lost.Length > 0;

    /// <summary>Checks that the events can go with a command, and finds their lanes.</summary>
    /// <exception cref="RaftException">They can't.</exception>
    public async ValueTask PrepareAsync(GrainCommand command, CancellationToken cancellationToken)
    {
        var (options, size) = (_outbox.Options, command.Payload.Length + _added.Sum(static one => (long)one.Size));
        if (size > options.MaxStateSize)
        {
            throw new RaftException(
                $"State '{_staged?.StateName}' and its {_added.Length} events are {size} bytes serialized; provider "
                    + $"'{_outbox.Name}' takes up to {nameof(RaftGrainStorageOptions.MaxStateSize)} = "
                    + $"{options.MaxStateSize} for both together. Nothing was written. ReadStateAsync discards the "
                    + "events and the changes that are not stored."
            );
        }

        foreach (var (provider, stream, encoded) in _added)
        {
            await AddAsync(provider, stream, encoded);
        }

        if (_change is { } changes)
        {
            var provider = options.ChangeFeedProvider!;
            _outbox
                .QueuesOf(provider)
                .RequireFit(changes, command.Key.Length + command.Payload.Length + ChangeContent.Overhead);
            await AddAsync(provider, changes, new PendingEvent(IsChange: true, changes, default).Encode());
        }

        if (_events.Count > 0)
        {
            await _outbox.RequireLevelAsync(cancellationToken);
        }

        async ValueTask AddAsync(string provider, StreamId stream, ReadOnlyMemory<byte> encoded)
        {
            var queue = await _outbox.QueuesOf(provider).QueueOfAsync(stream, cancellationToken);
            _events.Add((new OutboxLane(provider, (ushort)queue), encoded));
        }
    }

    /// <summary>A command with the events, if there are any.</summary>
    public byte[] Encode(in GrainCommand command) =>
        _events.Count == 0
            ? command.Encode()
            : new OutboxWrite(command.Encode(), _outbox.Options.MaxOutboxBytes, _lost, _events).Encode();

    /// <summary>The exception for <see cref="GrainVerdict.OutboxFull"/>.</summary>
    public RaftBusyException Full(RaftGroupId group) =>
        new(
            $"The outbox of group {group} is full for {string.Join(" or ", _events.Select(static one => one.Lane).Distinct())}: "
                + $"{nameof(RaftGrainStorageOptions)}.{nameof(RaftGrainStorageOptions.MaxOutboxBytes)} = "
                + $"{_outbox.Options.MaxOutboxBytes} bytes of events wait for that queue, which is full, unavailable or "
                + "overloaded. Nothing was written. 'orleans-raft stream list' shows the queues."
        );

    /// <summary>The command was accepted.</summary>
    public void OnWritten() => _staged?.OnWritten(_end);

    /// <summary>The command has an unknown outcome.</summary>
    public void OnUnknown(OperationId operation)
    {
        if (HasAdded)
        {
            _staged!.OnUnknown(operation, _end);
        }
    }

    /// <inheritdoc cref="StagedEvents.OnReplaced"/>
    public void OnReplaced() => _staged?.OnReplaced();

    /// <inheritdoc/>
    public void Dispose() => _staged?.OnEnded();
}
