namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// A reader's latest checkpoint, and the commands that bring the stored one up to it (docs/safety/events.md#checkpoint-changes).
/// </summary>
/// <remarks>
/// It remembers which streams have changed since it last sent them, and which revision the queue has if all its commands
/// were applied. Another revision means that a command was lost or late, or that another reader was at work. Only then
/// does it compare all streams with the rows. All members run on the agent's scheduler.
/// </remarks>
/// <param name="rows">The queue.</param>
internal sealed class DeliveryProgress(LocalQueue rows)
{
    private const int MaxStreamsPerChange = 1000;

    private readonly Dictionary<StreamId, long> _open = [];
    private readonly HashSet<StreamId> _unsent = [];
    private long? _revision;

    /// <summary>All entries before it are delivered, except those of the open streams.</summary>
    public long Position { get; set; }

    /// <summary>How many streams the next commands have to carry.</summary>
    public int Unsent => _revision is null ? _open.Count : _unsent.Count;

    /// <summary>Records a stream's oldest undelivered entry, or <see cref="CheckpointChange.Closed"/>.</summary>
    public void Set(StreamId stream, long oldest)
    {
        if (oldest == OldestOf(stream))
        {
            return;
        }

        if (_revision is not null)
        {
            _unsent.Add(stream);
        }

        if (oldest == CheckpointChange.Closed)
        {
            _open.Remove(stream);
        }
        else
        {
            _open[stream] = oldest;
        }
    }

    /// <summary>Whether a subscriber may still need the entry of a stream with a number.</summary>
    public bool Needs(StreamId stream, long number) => number >= Math.Min(Position, OldestOf(stream));

    /// <summary>The checkpoint as a single row.</summary>
    public QueueCheckpoint ToWhole() =>
        QueueCheckpoint.Of(Position, _open.Select(static one => new UndeliveredStreamPosition(one.Key, one.Value)));

    /// <summary>
    /// The commands to propose, each after the one before it was applied. Only the first reads the rows, because a command
    /// is answered before its rows are visible.
    /// </summary>
    public IEnumerable<(QueueCommandKind Kind, byte[] Content)> TakeCommands()
    {
        var stored = rows.ReadCheckpoint();

        // Another reader was ahead. This one would close streams whose undelivered entries it has yet to read.
        if (Position < stored.Position)
        {
            yield break;
        }

        if (_revision != stored.Revision)
        {
            Compare(stored);
        }

        var isDone = _unsent.Count == 0 && Position == stored.Position && stored.Head is not null;
        for (var revision = stored.Revision; !isDone; )
        {
            // The new position calls every stream delivered that is not open, so it goes with the last of them.
            var streams = TakeUnsent();
            isDone = _unsent.Count == 0;
            var position = isDone ? Position : stored.Position;
            var change = new CheckpointChange(revision, position, streams).Encode();
            _revision = revision = CheckpointChange.RevisionAfter(change);
            yield return (QueueCommandKind.ChangeCheckpoint, change);
        }
    }

    private long OldestOf(StreamId stream) => _open.GetValueOrDefault(stream, CheckpointChange.Closed);

    private void Compare(StoredCheckpoint stored)
    {
        var open = stored.ReadOpen();
        _unsent.Clear();
        _unsent.UnionWith(_open.Keys);
        foreach (var (stream, oldest) in open)
        {
            if (oldest == OldestOf(stream))
            {
                _unsent.Remove(stream);
            }
            else
            {
                _unsent.Add(stream);
            }
        }

        _revision = stored.Revision;
    }

    private List<UndeliveredStreamPosition> TakeUnsent()
    {
        var bytes = 0;
        var streams = _unsent
            .Take(MaxStreamsPerChange)
            .Select(stream => new UndeliveredStreamPosition(stream, OldestOf(stream)))
            .TakeWhile(open => (bytes += QueueCheckpoint.SizeOf(open)) <= QueueCheckpoint.MaxBytes)
            .ToList();
        _unsent.ExceptWith(streams.Select(static open => open.Stream));
        return streams;
    }
}
