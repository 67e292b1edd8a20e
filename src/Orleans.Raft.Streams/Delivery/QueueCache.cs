using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Orleans.Providers.Streams.Common;
using Orleans.Raft.Replication;
using Orleans.Serialization;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// What Orleans takes for the cache of a queue. It caches no events: its cursors read the local rows.
/// </summary>
/// <remarks>
/// Orleans runs one <b>pulling agent</b> for each queue. The agent asks a receiver for what is new, looks up the
/// subscribers of those streams, opens a cursor for each, and delivers what the cursor gives it. Here the receiver
/// (<see cref="QueueReader"/>) returns only <see cref="StreamWakeUpEvent"/>s, and this class follows the cursors to
/// find out what has been delivered. All members run on the agent's scheduler.
/// </remarks>
/// <param name="rows">The queue.</param>
/// <param name="serializer">For the batches.</param>
/// <param name="skipsFailed">Whether a cursor moves past a batch that could not be delivered.</param>
/// <param name="onUnreadable">Is told when the rows can't be read.</param>
internal sealed class QueueCache(
    LocalQueue rows,
    Serializer serializer,
    bool skipsFailed,
    Action<StateElsewhereException> onUnreadable
) : IQueueCache
{
    /// <summary>The most entries of one read. Each may make the agent look up the subscribers of a stream.</summary>
    public const int MaxRead = 512;

    private readonly Dictionary<StreamId, ActiveStream> _streams = [];

    // The streams that are stalled or may have changed since the last checkpoint. The next one walks only these.
    private readonly HashSet<StreamId> _touched = [];

    // Subscriptions that the agent knows and has no cursor for yet, with the reader's position and the time then.
    private readonly Dictionary<(StreamId Stream, Guid Subscription), (long From, long Since)> _joining = [];

    // Those of them whose subscriber has not told its token in time.
    private readonly HashSet<Guid> _unanswered = [];

    // Open streams of which the agent has yet to be told: those of the checkpoint at which the reader began, and those
    // that the agent has dropped.
    private readonly Dictionary<StreamId, long> _inherited = [];

    // Streams whose subscribers the agent has looked up and not yet added, with the oldest entry that those need.
    private readonly Dictionary<StreamId, long> _lookedUp = [];

    // The subscriptions that the agent knows.
    private readonly Dictionary<StreamId, List<Guid>> _subscriptions = [];

    private StreamId? _recovering;
    private bool _hasRefusedToken;

    public LocalQueue Rows => rows;

    public Serializer Serializer => serializer;

    public ErasedEntries Erased { get; } = new(serializer);

    /// <summary>Subscriptions of clients that are not connected, and the timestamp since when.</summary>
    public Dictionary<Guid, long> Unreachable { get; } = [];

    /// <summary>The tokens with which subscribers have answered, until the agent opens their cursors.</summary>
    public AnsweredTokens Answers { get; } = new();

    /// <summary>Is cancelled when the agent stops.</summary>
    public CancellationTokenSource Stopping { get; } = new();

    /// <summary>Null unless the provider has an <c>IStreamFilter</c>.</summary>
    public AgentStreamFilter? Filter { get; init; }

    /// <summary>Orleans then delivers no empty batch.</summary>
    public bool IsFiltered => Filter is not null;

    /// <summary>How many entries a subscriber may get in one call.</summary>
    public int EntriesPerBatch { get; init; } = 1;

    /// <summary>Whether the replica has all entries that any subscriber can have seen.</summary>
    public Func<bool> IsUpToDate { get; init; } = static () => true;

    /// <summary>Decides how long entries gather between two reads.</summary>
    public QueueReadThrottle Throttle { get; init; } = new(TimeProvider.System);

    /// <summary>What had been delivered at the last checkpoint.</summary>
    public DeliveryProgress Progress => field ??= new(rows);

    /// <summary>The number of the next entry to read; 0 until the reader has begun.</summary>
    public long Position { get; private set; }

    /// <summary>
    /// Begins at the checkpoint if it has not begun, and returns notices of what the agent has not been told.
    /// </summary>
    /// <exception cref="StateElsewhereException">The rows can't be read now. Nothing was passed.</exception>
    public List<IBatchContainer> Read(QueueHead head)
    {
        _recovering = null;
        var notices = new List<IBatchContainer>();
        if (Position == 0 && head.Next > 1)
        {
            var checkpoint = rows.ReadCheckpoint();
            foreach (var (stream, oldest) in checkpoint.ReadOpen())
            {
                Inherit(stream, Math.Min(oldest, checkpoint.Position));
            }

            Position = checkpoint.Position;
        }

        ReopenDropped();
        if (Position > 0 && Position < head.First)
        {
            FollowFront(head);
        }

        // New entries and inherited streams share each read, so that neither waits for all of the others.
        if (Position > 0)
        {
            ReadEntries(head, notices, MaxRead - Math.Min(_inherited.Count, MaxRead / 2));
        }

        foreach (var (stream, oldest) in _inherited.Take(MaxRead - notices.Count))
        {
            notices.Add(Announce(stream, oldest));
        }

        return notices;
    }

    /// <summary>
    /// Updates <see cref="Progress"/>. Valid only while the agent waits for the receiver: at other times a stream may
    /// be between two cursors, or the agent may be looking up its subscribers.
    /// </summary>
    /// <param name="stalled">Gets notices for the cursors that the agent has to ask again.</param>
    /// <param name="joinedAfter">Subscriptions that began to join before this timestamp have failed.</param>
    public DeliveryProgress TakeCheckpoint(List<IBatchContainer> stalled, long joinedAfter)
    {
        ReopenDropped();
        var open = _touched.ToDictionary(static id => id, static _ => CheckpointChange.Closed);
        _touched.Clear();
        foreach (var (key, (from, since)) in _joining)
        {
            // The next checkpoint looks at the stream again, however its joining ends.
            _touched.Add(key.Stream);
            if (since < joinedAfter)
            {
                _joining.Remove(key);
            }
            else
            {
                open[key.Stream] = Math.Min(from, open.GetValueOrDefault(key.Stream, from));
            }
        }

        foreach (var (id, joining) in open)
        {
            var awaited = Math.Min(joining, _inherited.GetValueOrDefault(id, joining));
            Progress.Set(id, Math.Min(awaited, CheckCursors(id, stalled)));
        }

        Progress.Position = Position;
        return Progress;
    }

    /// <summary>A cursor of a stream is about to move, or to stall.</summary>
    public void OnChanging(ActiveStream stream) => _touched.Add(stream.Id);

    /// <summary>
    /// The agent has found that a stream has subscribers. It holds a cursor at the entry that made it look.
    /// </summary>
    public void OnLookedUp(StreamId stream) =>
        _lookedUp[stream] = Touch(stream).Cursors.Min(static cursor => cursor.Oldest) ?? Position;

    /// <summary>
    /// The agent has begun to ask a subscriber for its token. Its stream stays open until that is over.
    /// </summary>
    public void OnJoining(StreamId stream, Guid subscription, long timestamp)
    {
        _lookedUp.Remove(stream);
        _joining[(stream, subscription)] = (Position, timestamp);
        (CollectionsMarshal.GetValueRefOrAddDefault(_subscriptions, stream, out _) ??= new(1)).Add(subscription);
    }

    /// <summary>Whether the agent still delivers to a subscription.</summary>
    public bool Has(StreamId stream, Guid subscription) =>
        _subscriptions.GetValueOrDefault(stream)?.Contains(subscription) is true;

    /// <summary>The agent goes on without a subscriber's token.</summary>
    public void OnUnanswered(Guid subscription) => _unanswered.Add(subscription);

    /// <summary>A subscription has its cursor, which has not moved yet.</summary>
    public void OnJoined(StreamId stream, Guid subscription)
    {
        _joining.Remove((stream, subscription));
        if (_unanswered.Remove(subscription))
        {
            // Orleans does not say which cursor is whose, and an empty batch does the others no harm.
            Touch(stream).Cursors.ForEach(static cursor => cursor.BeginWithEmptyBatch());
        }
    }

    /// <summary>
    /// A subscription has ended. True if it was the stream's last, so that the agent forgets the stream.
    /// </summary>
    public bool OnLeft(StreamId stream, Guid subscription)
    {
        _joining.Remove((stream, subscription));
        _unanswered.Remove(subscription);
        Unreachable.Remove(subscription);
        return _subscriptions.TryGetValue(stream, out var known)
            && known.Remove(subscription)
            && known.Count == 0
            && _subscriptions.Remove(stream);
    }

    /// <summary>The agent has forgotten a stream. Returns the subscriptions that it had.</summary>
    public List<Guid> OnForgotten(StreamId stream) => _subscriptions.Remove(stream, out var known) ? known : [];

    /// <summary>Whether an entry is known to be deleted.</summary>
    public bool IsDeleted(long number)
    {
        try
        {
            return number < rows.ReadHead().First && rows.ReadEntry(number) is null;
        }
        catch (StateElsewhereException exception)
        {
            onUnreadable(exception);
            return false;
        }
    }

    /// <inheritdoc/>
    /// <exception cref="DataNotAvailableException">The queue has never given out the token.</exception>
    public IQueueCacheCursor GetCacheCursor(StreamId streamId, StreamSequenceToken? token) =>
        Answers.Adapt(OpenAt(streamId, token), token);

    private StreamCursor OpenAt(StreamId streamId, StreamSequenceToken? token) =>
        token switch
        {
            null => Open(streamId, Position, null),
            { EventIndex: StreamWakeUpEvent.Place, SequenceNumber: >= 0 } => Open(streamId, token.SequenceNumber, null),
            _ when _recovering == streamId => Open(streamId, StreamCursor.Earliest, null),
            EventSequenceTokenV2 or EventSequenceToken when !IsBeyondEnd(token.SequenceNumber) => token.SequenceNumber
            < 1
                ? Open(streamId, 1, null)
                : Open(streamId, token.SequenceNumber, Math.Max(0, token.EventIndex)),
            _ => throw Refuse(streamId, token),
        };

    /// <summary>Opens a cursor at the oldest entry that is retained.</summary>
    public IQueueCacheCursor OpenEarliest(StreamId stream) => Open(stream, StreamCursor.Earliest, null);

    /// <summary>
    /// The error for a cursor whose entries were deleted. The agent replaces that cursor at once, and the new one
    /// begins at the oldest entry, whatever the agent asks for.
    /// </summary>
    public DataNotAvailableException Lose(ActiveStream stream, long number)
    {
        _recovering = stream.Id;
        return new DataNotAvailableException(
            $"Events of the stream {stream.Id} from the sequence number {number} on are no longer retained. Delivery "
                + "continues with the oldest event that is. To keep events longer, raise "
                + "RaftStreamOptions.Retention and "
                + "MaxQueueBytes."
        );
    }

    /// <summary>
    /// Whether a batch is delivered again. Orleans also reports a refused token as a failure of the batch.
    /// </summary>
    public bool MustRepeatFailed()
    {
        var isInnocent = _hasRefusedToken;
        _hasRefusedToken = false;
        return isInnocent || !skipsFailed;
    }

    public void OnUnreadable(StateElsewhereException exception) => onUnreadable(exception);

    public void Remove(ActiveStream stream, StreamCursor cursor)
    {
        if (stream.Cursors.Remove(cursor))
        {
            _touched.Add(stream.Id);
        }
    }

    /// <inheritdoc/>
    public void AddToCache(IList<IBatchContainer> messages)
    {
        // The read has recorded them already.
    }

    /// <inheritdoc/>
    public bool TryPurgeFromCache([MaybeNullWhen(false)] out IList<IBatchContainer> purgedItems)
    {
        purgedItems = null;
        return false;
    }

    /// <summary>Never: a slow subscriber falls behind on disk.</summary>
    public bool IsUnderPressure() => false;

    /// <summary>The agent asks for this at the beginning of each read.</summary>
    public int GetMaxAddCount()
    {
        Throttle.BeginWalk();
        return MaxRead;
    }

    // Returns the oldest entry that a stream's cursors need, and forgets a stream that has none.
    private long CheckCursors(StreamId id, List<IBatchContainer> stalled)
    {
        if (_streams.GetValueOrDefault(id)?.Cursors is not [_, ..] cursors)
        {
            _streams.Remove(id);
            return CheckpointChange.Closed;
        }

        var oldest = cursors.Min(static cursor => cursor.Oldest);
        if (oldest is not null && cursors.Exists(static cursor => cursor.IsStalled))
        {
            stalled.Add(new StreamWakeUpEvent(id, oldest.Value));
            _touched.Add(id);
        }

        return oldest ?? CheckpointChange.Closed;
    }

    private void Inherit(StreamId stream, long oldest)
    {
        _inherited[stream] = Math.Min(oldest, _inherited.GetValueOrDefault(stream, oldest));
        _touched.Add(stream);
    }

    // The agent starts a subscriber without a token at the stream's first notice, so that names the inherited entry.
    private StreamWakeUpEvent Announce(StreamId stream, long number)
    {
        if (_inherited.Remove(stream, out var oldest))
        {
            _touched.Add(stream);
            number = Math.Min(number, oldest);
        }

        return new StreamWakeUpEvent(stream, number);
    }

    // An agent adds the subscribers in the turn in which it has looked them up. If it has not, an unsubscribe has made
    // it forget the stream meanwhile, and the remaining subscribers would miss the entry.
    private void ReopenDropped()
    {
        foreach (var (stream, oldest) in _lookedUp)
        {
            Inherit(stream, oldest);
        }

        _lookedUp.Clear();
    }

    // The front has passed the reader, because undelivered entries were dropped or another reader was ahead. Each
    // cursor finds out whether its stream has lost any, and the entries that were held on the way are still to be
    // delivered.
    private void FollowFront(QueueHead head)
    {
        if (head.HeldEntries > 0)
        {
            foreach (var held in rows.ReadHeld())
            {
                Inherit(held.Stream, Math.Max(held.Oldest, Position));
            }
        }

        Position = head.First;
        foreach (var stream in _streams.Values)
        {
            stream.ForgetBefore(Position);
            _touched.Add(stream.Id);
        }
    }

    private void ReadEntries(QueueHead head, List<IBatchContainer> notices, int most)
    {
        var entries = new List<(StreamId, bool)>();
        var from = Position;
        var bytes = 0L;

        // A read ends at a gap, and the next one begins after it.
        if (head.Unused > 0 && from < head.Next && rows.ReadEntry(from) is null)
        {
            from = rows.ReadFollowing(from);
        }

        while (
            from + entries.Count < head.Next
            && entries.Count < most
            && bytes < 4 << 20
            && rows.ReadEntry(from + entries.Count) is { } entry
        )
        {
            entries.Add((entry.StreamId, entry.IsAnnouncement));
            bytes += entry.Payload.Length;
        }

        Position = from;
        foreach (var (stream, isAnnouncement) in entries)
        {
            if (!isAnnouncement)
            {
                Touch(stream).Add(Position);
            }

            notices.Add(Announce(stream, Position++));
        }
    }

    private StreamCursor Open(StreamId id, long from, int? askedPlace)
    {
        var stream = Touch(id);
        var cursor =
            _recovering == id
                ? new StreamCursor(this, stream, StreamCursor.Earliest, null)
                : new StreamCursor(this, stream, from, askedPlace);
        _recovering = null;
        stream.Cursors.Add(cursor);
        return cursor;
    }

    private ActiveStream Touch(StreamId id)
    {
        if (!_streams.TryGetValue(id, out var stream))
        {
            _streams[id] = stream = new ActiveStream(id, Position);
        }

        _touched.Add(stream.Id);
        return stream;
    }

    private bool IsBeyondEnd(long number)
    {
        try
        {
            return number > Position && IsUpToDate() && number > rows.ReadHead().Next;
        }
        catch (StateElsewhereException exception)
        {
            onUnreadable(exception);
            return false;
        }
    }

    private DataNotAvailableException Refuse(StreamId stream, StreamSequenceToken token)
    {
        _hasRefusedToken = true;
        return new DataNotAvailableException(
            $"The queue of the stream {stream} has never given out the token {token}. Is it from another "
                + "stream, provider "
                + "or cluster? Delivery continues with new events."
        );
    }
}
