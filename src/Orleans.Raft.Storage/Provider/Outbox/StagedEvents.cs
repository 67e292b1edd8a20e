using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Storage.Provider;

/// <summary>An event that a grain has added.</summary>
/// <param name="Provider">The name of its stream provider.</param>
/// <param name="Stream">Its stream.</param>
/// <param name="Encoded">A <see cref="PendingEvent"/>.</param>
internal readonly record struct StagedEvent(string Provider, StreamId Stream, ReadOnlyMemory<byte> Encoded)
{
    /// <summary>What it adds to a command, at most.</summary>
    public int Size => Encoded.Length + (3 * Provider.Length) + 16;
}

/// <summary>
/// The events that one activation has added for one state, and that are not known to be written
/// (docs/safety.md#outbox-retries).
/// </summary>
/// <remarks>
/// <para>
/// They share the fate of the changes to the state in memory. A write takes all that are there when it serializes the state.
/// If it fails, the state in memory keeps its changes, so the events stay and go with the next write. When a read or a clear
/// replaces the state in memory, they are discarded.
/// </para>
/// <para>
/// A write of unknown outcome may have stored its events. The next write therefore names it, and the group leaves those
/// events out if it finds the record of that write.
/// </para>
/// <para>All members run on the activation's scheduler. A position counts all events that were ever added.</para>
/// </remarks>
internal sealed class StagedEvents(string stateName)
{
    private readonly List<StagedEvent> _events = [];

    // Writes of unknown outcome, each with the position after its last event.
    private readonly List<(OperationId Operation, long End)> _lost = [];

    // The position of the first event.
    private long _first;

    // The positions after the last event that a write has taken, and after the last that was added during an operation.
    private long _taken;
    private long _interleaved;
    private int _operations;

    // Whether a read or clear has discarded the events of waiting writes, and whether a write has reported that since.
    private bool _isOvertaken;
    private bool _hasReported;

    /// <summary>The state's name.</summary>
    public string StateName => stateName;

    /// <summary>Whether the activation has a state of this name in the provider.</summary>
    public bool HasState { get; private set; }

    /// <summary>The events, in their order.</summary>
    public IReadOnlyList<StagedEvent> Events => _events;

    /// <summary>The sum of their sizes.</summary>
    public long Size { get; private set; }

    /// <summary>The writes of unknown outcome that may have stored some of them.</summary>
    public LostWrite[] Lost =>
        [.. _lost.Select(one => new LostWrite(one.Operation, (int)Math.Max(0, one.End - _first)))];

    /// <summary>The position after the last event.</summary>
    public long End => _first + _events.Count;

    public void Add(StagedEvent added)
    {
        _events.Add(added);
        Size += added.Size;
        _interleaved = _operations > 0 ? End : _interleaved;
    }

    /// <summary>Forgets all events.</summary>
    public void Discard() => RemoveUpTo(End);

    /// <summary>A read, write or clear begins. <see cref="OnEnded"/> follows.</summary>
    public void OnBegun() => _operations++;

    /// <summary>It has ended, in whichever way.</summary>
    public void OnEnded() => _operations--;

    /// <summary>
    /// Gives the events to a write. If those of a waiting write were discarded, returns false until the state is read again,
    /// since any write may be that one.
    /// </summary>
    public bool TryTake([NotNullWhen(true)] out StagedEvent[]? events)
    {
        (events, _hasReported, _taken) = (_isOvertaken ? null : [.. _events], _isOvertaken, End);
        return events is not null;
    }

    /// <summary>The write that took the events up to a position is done.</summary>
    public void OnWritten(long end)
    {
        RemoveUpTo(end);
        _lost.Clear();
    }

    /// <summary>The write that took the events up to a position has an unknown outcome.</summary>
    public void OnUnknown(OperationId operation, long end)
    {
        _lost.Add((operation, end));

        // The ETag has forgotten older ones too, so no write is accepted on top of them.
        _lost.RemoveRange(0, Math.Max(0, _lost.Count - Expectation.MaxOperations));
    }

    /// <summary>A read or clear has replaced the state in memory, and no lost write can be applied any more.</summary>
    public void OnReplaced()
    {
        // In a reentrant grain, the write of such an event waits behind this operation. It must not report success.
        _isOvertaken = (_isOvertaken && !_hasReported) || _interleaved > Math.Max(_taken, _first);
        (_hasReported, HasState) = (false, true);
        OnWritten(End);
    }

    /// <summary>What moves with the state when the activation migrates. Empty if the activation has no such state.</summary>
    public byte[] Encode()
    {
        (OutboxLane, ReadOnlyMemory<byte>)[] events =
        [
            .. _events.Select(static one => (new OutboxLane(one.Provider, 0), one.Encoded)),
        ];
        return HasState ? new OutboxWrite(default, 0, Lost, events).Encode() : [];
    }

    /// <summary>Continues after a migration, with what <see cref="Encode"/> has returned, if anything.</summary>
    public void OnMigrated(byte[]? encoded)
    {
        HasState = encoded is not [];
        if (OutboxMessage.TryDecode(encoded, out var message) && OutboxWrite.TryDecode(message.Body) is { } moved)
        {
            _lost.AddRange(moved.Lost.Select(one => (one.Operation, End + one.Events)));
            foreach (var (lane, content) in moved.Events)
            {
                Add(new StagedEvent(lane.Provider, PendingEvent.Decode(content).Stream, content));
            }
        }
    }

    private void RemoveUpTo(long end)
    {
        var count = (int)Math.Max(0, end - _first);
        Size -= _events.Take(count).Sum(static one => (long)one.Size);
        _events.RemoveRange(0, count);
        _first += count;
    }
}
