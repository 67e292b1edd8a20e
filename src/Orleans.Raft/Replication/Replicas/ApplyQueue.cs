using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>Committed entries that wait to be applied, in order, each batch once its rows are loaded.</summary>
internal sealed class ApplyQueue
{
    private readonly Queue<(Message Entries, Task Rows)> _batches = new();
    private volatile bool _waitsForRows;

    /// <summary>True when no batch waits.</summary>
    public bool IsEmpty => _batches.Count == 0;

    /// <summary>True while the next batch waits for its rows (<see cref="ColdRowPrefetcher"/>). Read from any thread.</summary>
    public bool WaitsForRows => _waitsForRows;

    /// <summary>The usual size of the recent entries. Read from any thread.</summary>
    public int EntryBytes { get; private set; }

    /// <summary>Adds a batch, with the loading of the rows that it reads.</summary>
    public void Add(Message message, Task rows)
    {
        _batches.Enqueue((message, rows));
        if (message.Entries.Count > 0)
        {
            EntryBytes += (message.Entries[^1].Data.Length - EntryBytes) / 8;
        }
    }

    /// <summary>Takes the next batch; null if there is none, or its rows are not loaded yet.</summary>
    public Message? TryTake()
    {
        var isThere = _batches.TryPeek(out var next);
        _waitsForRows = isThere && !next.Rows.IsCompleted;
        return isThere && !WaitsForRows ? _batches.Dequeue().Entries : null;
    }
}
