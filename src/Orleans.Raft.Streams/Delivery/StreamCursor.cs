using Orleans.Raft.Replication;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// One subscriber's place in one stream. Orleans moves it on only after it has delivered the current batch, so the
/// cursors tell what is undelivered. A cursor that keeps up finds its next entry in its <see cref="ActiveStream"/>, and
/// one that is behind finds it in the queue's index.
/// </summary>
/// <param name="cache">Its owner.</param>
/// <param name="stream">Its stream.</param>
/// <param name="from">The number at which it begins, or <see cref="Earliest"/>.</param>
/// <param name="askedPlace">If a subscriber's token has named that entry, the place of the event in it.</param>
internal sealed class StreamCursor(QueueCache cache, ActiveStream stream, long from, int? askedPlace)
    : IQueueCacheCursor
{
    /// <summary>Begins at the oldest entry that there is, whatever was deleted before it.</summary>
    public const long Earliest = 0;

    private const int PageLength = 128;
    private const int MaxJoinedBytes = 1 << 20;

    private long _next = from;
    private int? _askedPlace = askedPlace;
    private Queue<long>? _page;
    private StreamBatch? _current;
    private StreamBatch? _following;
    private bool _isRepeating;
    private bool _hasMoved;

    // True while it looks for the oldest entry. It has lost nothing then, whatever is deleted.
    private bool _isSeeking = from == Earliest;

    // Stands for a deleted event that a token has named.
    private StreamBatch? _placeholder;

    /// <summary>
    /// The oldest entry that its subscriber may still need; null if it has all that the reader has passed.
    /// </summary>
    public long? Oldest => _current?.FirstNumber ?? (stream.HasFrom(_next) ? _next : null);

    /// <summary>Whether it has entries to deliver, and Orleans will not ask for them by itself.</summary>
    public bool IsStalled => _isRepeating || (_current is null && Oldest is not null);

    /// <summary>Whether it begins after the event that its token names (<see cref="AnsweredTokens"/>).</summary>
    public bool PassesAsked { get; set; }

    /// <summary>Whether its next move has no effect (<see cref="AnsweredTokens"/>).</summary>
    public bool IgnoresMove { get; set; }

    private LocalQueue Rows => cache.Rows;

    /// <summary>Moves on to a new entry of the stream. False if the cursor has earlier ones to hand out.</summary>
    public bool TrySkipTo(long number)
    {
        if (stream.HasFrom(_next) || _askedPlace is not null)
        {
            return false;
        }

        _next = Math.Max(_next, number);
        return true;
    }

    /// <summary>
    /// Makes Orleans call the subscriber even if the stream is silent. No effect once the cursor has moved.
    /// </summary>
    public void BeginWithEmptyBatch()
    {
        if (!_hasMoved && _askedPlace is null)
        {
            _following = BatchOf([new(_next, StreamWakeUpEvent.Place, StreamWakeUpEvent.Place, default)], default);
        }
    }

    /// <inheritdoc/>
    public IBatchContainer? GetCurrent(out Exception? exception)
    {
        exception = null;
        return _current;
    }

    /// <inheritdoc/>
    /// <exception cref="DataNotAvailableException">Events that the subscriber has not got were deleted. Orleans passes
    /// this on to it, whereas it would hide a cache miss.</exception>
    public bool MoveNext()
    {
        cache.OnChanging(stream);
        if (_isRepeating || IgnoresMove)
        {
            _isRepeating = false;
            IgnoresMove = false;
            return true;
        }

        _current = _following;
        _following = null;
        _hasMoved = true;
        try
        {
            _current ??= TakeAsked() ?? TakeNext();
        }
        catch (StateElsewhereException exception)
        {
            cache.OnUnreadable(exception);
        }

        return _current is not null;
    }

    /// <inheritdoc/>
    public void Refresh(StreamSequenceToken token)
    {
        // The stream knows its new entries already.
    }

    /// <inheritdoc/>
    public void RecordDeliveryFailure()
    {
        cache.OnChanging(stream);
        _isRepeating = _current is not null && cache.MustRepeatFailed();
        if (_isRepeating && _current is { HasEvents: true } && cache.IsDeleted(_current.FirstNumber))
        {
            // The entry was dropped, so it can no longer be skipped. The next move reports its loss.
            _isRepeating = false;
            _next = _current.FirstNumber;
            _following = null;
            _page = null;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => cache.Remove(stream, this);

    // Orleans does not say whether the token's own event is wanted. If it is not, Orleans skips a batch with exactly
    // that token. So that event is a batch of its own, and the rest of its entry follows.
    private StreamBatch? TakeAsked()
    {
        if (_askedPlace is not { } place)
        {
            return null;
        }

        var number = _next;
        StreamBatch? asked = null;
        if (Rows.ReadEntry(number) is { } entry)
        {
            var (count, context, events) = EventPayload.Decode(entry.Payload);
            if (place < count && entry.Stream.Span.SequenceEqual(stream.Id.FullKey.Span))
            {
                asked = BatchOf([new(number, place, place, events)], context);
                _following = place + 1 < count ? BatchOf([new(number, place + 1, count - 1, events)], context) : null;
            }

            _next++;
        }
        else
        {
            var last = Rows.ReadLastDeleted(stream.Id);
            if (last.Number >= number)
            {
                // If the entry had further events, the cursor stays on it, and so reports their loss.
                asked = _placeholder = BatchOf([new(number, place, place, default)], default);
                _next += place >= last.Events - 1 ? 1 : 0;
            }
        }

        _askedPlace = null;
        if (PassesAsked)
        {
            asked = _following;
            _following = null;
        }

        return asked;
    }

    private StreamBatch? TakeNext()
    {
        if (_placeholder is { IsUsed: true })
        {
            throw cache.Lose(stream, _placeholder.FirstNumber);
        }

        _placeholder = null;
        var found = ReadNext();
        _isSeeking = false;
        if (found is not var (number, entry))
        {
            return null;
        }

        var first = EventPayload.Decode(entry.Payload);
        List<BatchPart> parts = [new(number, 0, first.Count - 1, first.Events)];
        Join(parts, first.Context);
        _next = parts[^1].Number + 1;
        return BatchOf([.. parts], first.Context);
    }

    private (long Number, QueueEntry Entry)? ReadNext()
    {
        while (FindNext() is { } number)
        {
            if (Rows.ReadEntry(number) is { } entry)
            {
                return (number, entry);
            }

            if (number >= Rows.ReadHead().First)
            {
                throw new StateElsewhereException("its replica has not caught up");
            }

            // The numbers in memory outlast their entries.
            _next = _isSeeking ? number + 1 : throw cache.Lose(stream, number);
        }

        return null;
    }

    // Adds further entries to a batch, as far as they are at hand and have the same request context.
    private void Join(List<BatchPart> parts, ReadOnlyMemory<byte> context)
    {
        var bytes = parts[0].Events.Length;
        while (parts.Count < cache.EntriesPerBatch && FindKnown(parts[^1].Number + 1) is { } number)
        {
            var payload = EventPayload.Decode(Rows.ReadEntry(number)?.Payload ?? default);
            bytes += payload.Events.Length;
            if (payload.Count == 0 || bytes > MaxJoinedBytes || !payload.Context.Span.SequenceEqual(context.Span))
            {
                break;
            }

            parts.Add(new(number, 0, payload.Count - 1, payload.Events));
        }
    }

    private long? FindNext()
    {
        while (_page is not null && _page.TryPeek(out var taken) && taken < _next)
        {
            _page.Dequeue();
        }

        if (_page is not { Count: > 0 } && _next < stream.RecentFrom)
        {
            // In this order, so that an entry which the scan has missed is known to be deleted.
            var numbers = Rows.ReadNumbers(stream.Id, _next, stream.RecentFrom, PageLength);
            if (!_isSeeking && Rows.ReadLastDeleted(stream.Id).Number >= _next)
            {
                throw cache.Lose(stream, _next);
            }

            (_page, _next) = numbers.Length > 0 ? (new Queue<long>(numbers), numbers[0]) : (null, stream.RecentFrom);
        }

        return FindKnown(_next);
    }

    private long? FindKnown(long number)
    {
        if (number >= stream.RecentFrom)
        {
            return stream.FindRecent(number);
        }

        foreach (var known in _page ?? [])
        {
            if (known >= number)
            {
                return known;
            }
        }

        return null;
    }

    private StreamBatch BatchOf(BatchPart[] parts, ReadOnlyMemory<byte> context)
    {
        StreamBatch batch = new(stream.Id, parts, context, cache.Serializer);
        cache.Filter?.Follow(batch);
        return batch;
    }
}
