namespace Orleans.Raft.Storage.Outbox;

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
/// The events of a <see cref="StagedEvents"/> in their order, each with the call that has made it. An operation always
/// takes all of them, so those that are being written, or may be stored, are the first ones.
/// </summary>
/// <param name="tell">Records what has become of the events that a running call has added, without its doing.</param>
internal sealed class EventList(Action<OutboxCall, CallEventsOutcome> tell)
{
    private readonly List<Item> _items = [];

    // How many of the first items the operation has that is under way.
    private int _taken;

    // Migrations carry these numbers.
    private enum Stage : byte
    {
        /// <summary>No operation with it has failed.</summary>
        New = 0,

        /// <summary>A write of it has failed.</summary>
        OfWrite = 1,

        /// <summary>It was added for a clear that has failed. Only a repetition of that clear takes it.</summary>
        OfClear = 2,
    }

    public int Count => _items.Count;

    /// <summary>The sum of the events' sizes.</summary>
    public long Size { get; private set; }

    /// <summary>The writes of the first events that have an unknown outcome.</summary>
    public InDoubtOutboxWrites Lost { get; } = new();

    public bool AreAllOfCommits => _items.TrueForAll(static one => one.IsOfCommit);

    public bool EndsWithOtherCall => _items is [.., { IsOfOtherCall: true }];

    public bool HasThoseOfFailedWrite => _items.Exists(static one => one.Stage is Stage.OfWrite);

    /// <summary>Whether an event was added for a write that is still to come, unknown to the current operation's caller.</summary>
    public bool HasThoseOfLaterWrite =>
        _items.Exists(static one =>
            one is { IsOfCommit: false, Stage: Stage.New } && (one.IsLate || one.IsOfOtherCall)
        );

    /// <summary>For each event, whether it was made during a delivery.</summary>
    public IEnumerable<bool> AreOfDelivery => _items.Select(static one => one.IsOfDelivery);

    /// <summary>Appends an event of <c>Add</c>, which is late if an operation is under way.</summary>
    public void Add(StagedEvent added, bool isLate) => Append(new Item(added) { IsLate = isLate });

    public void AddOfCommit(StagedEvent added) => Append(new Item(added) { IsOfCommit = true });

    /// <summary>
    /// Removes the added events, or in a grain that interleaves those of the current call. False if some of them may be
    /// stored, and then it removes none.
    /// </summary>
    public bool TryDiscard(bool interleaves)
    {
        var call = OutboxCall.Current;
        var hasOwn = _items.Exists(one => !one.IsOfCommit && one.Call == call);
        if (_items.Take(Math.Max(_taken, Lost.Reach)).Any(IsMeant))
        {
            return false;
        }

        Remove(IsMeant);
        return true;

        bool IsMeant(Item one) =>
            !one.IsOfCommit
            && !one.IsOfOtherCall
            && (!interleaves || (hasOwn ? one.Call == call : one.Stage is not Stage.OfWrite));
    }

    /// <summary>An operation begins, and takes all events.</summary>
    public StagedEvent[] Take()
    {
        _taken = _items.Count;
        _items.ForEach(static one => one.Stage = one.Stage is Stage.OfClear ? Stage.New : one.Stage);
        return [.. _items.Select(static one => one.Event)];
    }

    /// <summary>The operation has stored its events.</summary>
    public void OnStored(EventsOfWrite taken)
    {
        var stored = _items[..taken.Events.Length];
        Tell(stored, CallEventsOutcome.Stored);
        Size -= stored.Sum(static one => (long)one.Event.Size);
        _items.RemoveRange(0, stored.Count);
        _taken = 0;
        Lost.Clear();
    }

    /// <summary>The operation has failed. Returns whether it was the first attempt for an event of another call.</summary>
    public bool OnFailed(EventsOfWrite taken)
    {
        _taken = 0;
        if (taken.Unknown is { } operation && taken.Events.Length + taken.Commits.Length > 0)
        {
            Lost.Add(new InDoubtOutboxWrite(operation, taken.Events.Length));
        }

        var tried = _items.Take(taken.Events.Length).Where(static one => one.Stage is Stage.New).ToList();
        tried.ForEach(one => one.Stage = taken.ResetsState ? Stage.OfClear : Stage.OfWrite);
        return tried.Exists(static one => one.IsOfOtherCall);
    }

    /// <summary>An operation was rejected before it took the events.</summary>
    public void OnRejected() => _items.ForEach(static one => one.Stage = Stage.OfWrite);

    public void DropAll() => Drop(static _ => true);

    public void DropThoseOfClear()
    {
        if (_items.FindIndex(static one => one.Stage is Stage.OfClear) is >= 0 and var first)
        {
            Lost.AbandonFrom(first);
            Drop(static one => one.Stage is Stage.OfClear);
        }
    }

    /// <summary>The events and lost writes for a migration, together with one flag.</summary>
    public byte[] Encode(bool isStale)
    {
        byte[] outcomes = [isStale ? (byte)1 : (byte)0, .. _items.Select(static one => (byte)one.Stage)];
        return new OutboxWrite(
            outcomes,
            0,
            Lost.All,
            [.. _items.Select(static one => (new OutboxLane(one.Event.Provider, 0), one.Event.Encoded))]
        ).Encode();
    }

    /// <summary>Takes over what <see cref="Encode"/> has returned; false if the bytes are something else.</summary>
    public bool TryDecode(byte[]? encoded, out bool isStale)
    {
        isStale = false;
        if (!OutboxMessage.TryDecode(encoded, out var message) || OutboxWrite.TryDecode(message.Body) is not { } moved)
        {
            return false;
        }

        var outcomes = new ByteReader(moved.Command);
        isStale = outcomes.Byte() != 0;
        moved.Lost.ToList().ForEach(Lost.Add);
        foreach (var (lane, content) in moved.Events)
        {
            var one = new StagedEvent(lane.Provider, PendingEvent.Decode(content).Stream, content);
            Append(new Item(one) { Stage = (Stage)outcomes.Byte() });
        }

        return true;
    }

    private void Drop(Predicate<Item> isMeant)
    {
        Tell(_items.FindAll(isMeant), CallEventsOutcome.Lost);
        Remove(isMeant);
    }

    private void Tell(List<Item> items, CallEventsOutcome fate)
    {
        foreach (var one in items.Where(static one => one is { IsOfCommit: false, IsOfOtherCall: true }))
        {
            tell(one.Call!, fate);
        }
    }

    private void Append(Item item)
    {
        _items.Add(item);
        Size += item.Event.Size;
    }

    private void Remove(Predicate<Item> isMeant)
    {
        _items.RemoveAll(isMeant);
        Size = _items.Sum(static one => (long)one.Event.Size);
    }

    /// <summary>An event, and the call that has made it.</summary>
    private sealed class Item(StagedEvent staged)
    {
        public StagedEvent Event => staged;

        public OutboxCall? Call { get; } = OutboxCall.Current;

        public bool IsOfDelivery { get; } = DeliveryContext.IsSet;

        public bool IsOfCommit { get; init; }

        public bool IsLate { get; init; }

        public Stage Stage { get; set; }

        public bool IsOfOtherCall => Call is { IsRunning: true } && Call != OutboxCall.Current;
    }
}
