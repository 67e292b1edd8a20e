using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// The writes with events whose outcome is unknown, since the stored state was last known
/// (docs/safety/events.md#outbox-retries). Each has had some of the first <see cref="StagedEvents"/>. The next write
/// names them, and the group leaves those events out if it finds the record of such a write.
/// </summary>
internal sealed class InDoubtOutboxWrites
{
    private readonly List<InDoubtOutboxWrite> _writes = [];

    public InDoubtOutboxWrite[] All => [.. _writes];

    public bool IsEmpty => _writes.Count == 0;

    /// <summary>How many of the first events may be stored.</summary>
    public int Reach => _writes.Select(static one => one.Events).Append(0).Max();

    public void Add(InDoubtOutboxWrite write)
    {
        _writes.Add(write);

        // The ETag has forgotten older ones too, so no write is accepted on top of them.
        _writes.RemoveRange(0, Math.Max(0, _writes.Count - WritePrecondition.MaxOperations));
    }

    /// <summary>A read may have stored a record again, under an operation of its own.</summary>
    public void AddCopy(OperationId copy, OperationId? original)
    {
        if (!IsEmpty)
        {
            Add(new InDoubtOutboxWrite(copy, _writes.Find(one => one.Operation == original).Events));
        }
    }

    /// <summary>The events from a place on are given up, so nothing may be written on top of a write that had them.</summary>
    public void AbandonFrom(int place)
    {
        for (var i = 0; i < _writes.Count; i++)
        {
            if (_writes[i].Events > place)
            {
                _writes[i] = _writes[i] with { Events = InDoubtOutboxWrite.Abandoned };
            }
        }
    }

    public void Clear() => _writes.Clear();
}
