using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// Reads a queue's checkpoint in either of its forms: <see cref="CheckpointRows"/>, or one <see cref="QueueCheckpoint"/>.
/// </summary>
internal sealed class StoredCheckpoint
{
    private const int PageRows = 128;

    private readonly QueueKeys _keys;
    private readonly Func<byte[], byte[]?> _get;
    private readonly Func<KeyRange, int, IReadOnlyList<StateRow>> _scan;
    private readonly QueueCheckpoint _whole;
    private Func<StreamId, long, bool>? _wholeNeeds;

    /// <summary>Reads the position and the revision. The streams are read when they are asked for.</summary>
    /// <param name="keys">The queue's keys.</param>
    /// <param name="get">Reads a row.</param>
    /// <param name="scan">Reads up to a number of rows.</param>
    public StoredCheckpoint(
        QueueKeys keys,
        Func<byte[], byte[]?> get,
        Func<KeyRange, int, IReadOnlyList<StateRow>> scan
    )
    {
        // In this order, since a command may replace the first row with the second in between.
        var whole = get(keys.Checkpoint);
        Head = CheckpointHead.Decode(get(keys.CheckpointHead));
        _keys = keys;
        _get = get;
        _scan = scan;
        _whole = QueueCheckpoint.Decode(whole);
        Revision = Head?.Revision ?? CheckpointChange.RevisionAfter(whole);
    }

    /// <summary>Null while the checkpoint is a single row.</summary>
    public CheckpointHead? Head { get; }

    public long Revision { get; }

    /// <summary>Where the next reader begins.</summary>
    public long Position => Head?.Position ?? _whole.Position;

    /// <summary>Whether a subscriber may still need the entry of a stream with a number.</summary>
    public bool Needs(StreamId stream, long number) =>
        Head is null
            ? (_wholeNeeds ??= _whole.Needs())(stream, number)
            : number >= Position || number >= CheckpointRows.OldestOf(_get(_keys.Open(stream.FullKey.Span)));

    /// <summary>All open streams, the oldest first.</summary>
    /// <exception cref="StateElsewhereException">They no longer belong to this position.</exception>
    public IReadOnlyList<UndeliveredStreamPosition> ReadOpen()
    {
        if (Head is not { } head)
        {
            return _whole.Open;
        }

        var rows = _scan(_keys.OpenFrom(head.OpenFrom), int.MaxValue);
        return CheckpointHead.Decode(_get(_keys.CheckpointHead))?.Revision == Revision
            ? [.. rows.Select(static row => CheckpointRows.DecodeOpen(row.Key, row.Value))]
            : throw new StateElsewhereException("its checkpoint has changed during the read");
    }

    /// <summary>Up to a number of open streams, the oldest first. They may be those of a later checkpoint.</summary>
    public IEnumerable<UndeliveredStreamPosition> ReadOldestOpen(int most) =>
        Head is { } head
            ? _scan(_keys.OpenFrom(head.OpenFrom), most)
                .Select(static row => CheckpointRows.DecodeOpen(row.Key, row.Value))
            : _whole.Open.Take(most);

    /// <summary>The held streams whose oldest entry is delivered, the oldest first.</summary>
    public IEnumerable<LaggingStreamRow> ReadReleased() =>
        Head switch
        {
            null => _scan(_keys.AllHeld, int.MaxValue)
                .Select(static row => LaggingStreamRow.Decode(row.Value))
                .Where(held => !Needs(held.Stream, held.Oldest))
                .OrderBy(static held => held.Oldest),
            { ReleasedStreams: 0 } => [],
            { } head => ReadReleased(head.ReleasedFrom),
        };

    /// <summary>How many streams have held entries, and how many of those are released.</summary>
    public (long Held, long Released) CountHeld() =>
        Head is { } head
            ? (head.HeldStreams, head.ReleasedStreams)
            : (_scan(_keys.AllHeld, int.MaxValue).Count, ReadReleased().Count());

    private IEnumerable<LaggingStreamRow> ReadReleased(long from)
    {
        while (from < Position && _scan(_keys.ReleasedBetween(from, Position), PageRows) is [.., var last] page)
        {
            foreach (var row in page)
            {
                yield return LaggingStreamRow.Decode(row.Value);
            }

            from = page.Count < PageRows ? Position : QueueKeys.NumberOf(last.Key) + 1;
        }
    }
}
