using Orleans.Raft.Core;

namespace Orleans.Raft;

/// <summary>One group's log in memory. Written under the store's lock; read under its own.</summary>
internal sealed class MemoryGroupLog(RaftGroupId group, long generation) : ILogReader, ISizedLog
{
    private readonly Lock _lock = new();
    private readonly MemoryLogStorage _log = new();
    private ReadOnlyMemory<byte> _metadata;
    private long _generation = generation;

    // A running total, because it is read on every tick.
    private long _bytes;

    public RaftGroupId Group { get; } = group;

    /// <summary>Number of the latest opening.</summary>
    public long Owner { get; private set; }

    public long Bytes
    {
        get
        {
            lock (_lock)
            {
                return _bytes;
            }
        }
    }

    public long FirstIndex
    {
        get
        {
            lock (_lock)
            {
                return _log.FirstIndex;
            }
        }
    }

    public long LastIndex
    {
        get
        {
            lock (_lock)
            {
                return _log.LastIndex;
            }
        }
    }

    public InitialState InitialState
    {
        get
        {
            lock (_lock)
            {
                return _log.InitialState;
            }
        }
    }

    public GroupLog TakeOver(long owner)
    {
        Owner = owner;
        return new GroupLog(Group, owner, this) { Generation = _generation, Metadata = _metadata };
    }

    public bool TryGetTerm(long index, out long term)
    {
        lock (_lock)
        {
            return _log.TryGetTerm(index, out term);
        }
    }

    public bool TryRead(long low, long high, long maxBytes, List<Entry> into)
    {
        lock (_lock)
        {
            // A write may have shortened the log since the caller read its end.
            var end = Math.Min(high, _log.LastIndex + 1);
            return low < end ? _log.TryRead(low, end, maxBytes, into) : low >= _log.FirstIndex;
        }
    }

    public long FindTail(long bytes)
    {
        lock (_lock)
        {
            var count = _log.Entries.Length;
            while (count > 0 && (bytes -= _log.Entries[count - 1].Data.Length) >= 0)
            {
                count--;
            }

            return _log.FirstIndex + count;
        }
    }

    public bool TryGetSnapshot(out Snapshot snapshot)
    {
        // Snapshots come from the state machine; the replica wraps this reader in one that provides them.
        snapshot = null!;
        return false;
    }

    public void Apply(in LogOperation operation)
    {
        lock (_lock)
        {
            switch (operation.Kind)
            {
                case LogOperationKind.Append:
                    var kept = (int)(operation.Entries![0].Index - _log.FirstIndex);
                    _bytes -= EntrySize.PayloadOf(_log.Entries[kept..]);
                    _log.Append(operation.Entries);
                    _bytes += EntrySize.PayloadOf(_log.Entries[kept..]);
                    break;
                case LogOperationKind.HardState:
                    _log.SetHardState(operation.HardState);
                    break;
                case LogOperationKind.ConfState:
                    _log.SetConfState(operation.ConfState!);
                    break;
                case LogOperationKind.Metadata:
                    _metadata = operation.Data.ToArray();
                    break;
                case LogOperationKind.Reset:
                    _log.ResetTo(operation.Position, operation.ConfState!);
                    _bytes = 0;
                    if (operation.Generation != 0)
                    {
                        _generation = operation.Generation;
                    }

                    break;
                case LogOperationKind.Compact:
                    // The term comes from the log, not from the caller.
                    var dropped = (int)Math.Max(0, operation.Position.Index + 1 - _log.FirstIndex);
                    _bytes -= EntrySize.PayloadOf(_log.Entries[..dropped]);
                    _log.CompactTo(operation.Position.Index);
                    break;
                case LogOperationKind.RemoveGroup:
                    break;
            }
        }
    }
}
