using Orleans.Raft.Storage.Streams;
using Orleans.Runtime;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>Uses a real cache as Orleans' pulling agent does, with one subscriber for each stream.</summary>
/// <param name="rows">The queue.</param>
/// <param name="tryDeliver">The subscribers' handler, which gets the number of an entry.</param>
internal sealed class ModelAgent(LocalQueue rows, Func<StreamId, long, bool> tryDeliver)
{
    private readonly QueueCache _cache = new(rows, ModelQueues.Serializer, false, static error => throw error);
    private readonly Dictionary<StreamId, IQueueCacheCursor> _cursors = [];

    /// <summary>One read with its deliveries. False if there was nothing.</summary>
    public bool Read()
    {
        var notices = _cache.Read(rows.ReadHead());
        foreach (var notice in notices)
        {
            if (!_cursors.ContainsKey(notice.StreamId))
            {
                _cursors[notice.StreamId] = _cache.GetCacheCursor(notice.StreamId, notice.SequenceToken);
            }

            Deliver(notice.StreamId);
        }

        return notices.Count > 0;
    }

    /// <summary>Delivers a stream's entries until one fails.</summary>
    public void Deliver(StreamId stream)
    {
        var cursor = (StreamCursor?)_cursors.GetValueOrDefault(stream);
        var hasEntry = cursor is not null && (cursor.GetCurrent(out _) is not null || cursor.MoveNext());
        while (hasEntry && tryDeliver(stream, cursor!.GetCurrent(out _)!.SequenceToken.SequenceNumber))
        {
            hasEntry = cursor.MoveNext();
        }
    }

    /// <summary>Replaces a cursor that has lost entries, and delivers what is left.</summary>
    public void Recover(StreamId stream)
    {
        _cursors[stream].Dispose();
        _cursors[stream] = _cache.OpenEarliest(stream);
        Deliver(stream);
    }

    /// <summary>Takes a checkpoint. Each of its commands is made when it is asked for.</summary>
    /// <param name="mayUseRows">False for the single row of release 0.2.0.</param>
    public IEnumerable<(QueueCommandKind Kind, byte[] Content)> Checkpoint(bool mayUseRows = true)
    {
        var progress = _cache.TakeCheckpoint([], joinedAfter: 0);
        return _cache.Position == 0 ? []
            : mayUseRows || rows.ReadCheckpoint().Head is not null ? progress.TakeCommands()
            : [(QueueCommandKind.Checkpoint, progress.ToWhole().Encode())];
    }
}
