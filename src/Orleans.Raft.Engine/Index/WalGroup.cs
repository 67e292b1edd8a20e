using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// A group's part of the log: the location of each live entry, the latest payloads, and the group's state. Changed by
/// recovery and then by the writer thread; read from any thread.
/// </summary>
internal sealed partial class WalGroup(object home, uint number, RaftGroupId id, long generation)
    : ILogReader,
        ISizedLog,
        ICachedLog
{
    private readonly Lock _lock = new();
    private readonly RingDeque<LogEntryLocation> _slots = new();

    // Payloads of the latest entries, aligned with the end of _slots. Never longer than _slots.
    private readonly RingDeque<ReadOnlyMemory<byte>> _recent = new();

    private EntryId _compacted;
    private HardState _hardState;
    private ConfState _confState = ConfState.Empty;

    // Total record size of all entries whose location is known.
    private long _bytes;

    /// <summary>The log that this is a part of.</summary>
    public object Home { get; } = home;

    /// <summary>
    /// Identifies the group in the log's records; unlike <see cref="Id"/>, it is not reused after a removal.
    /// </summary>
    public uint Number { get; } = number;

    /// <summary>Has the default value until recovery has read the group's name.</summary>
    public RaftGroupId Id { get; set; } = id;

    public long Generation { get; set; } = generation;

    public ReadOnlyMemory<byte> Metadata { get; private set; }

    /// <summary>Writer only: the range as it will be when everything written so far is durable.</summary>
    public LogRange Planned { get; set; } = new LogRange(1, 0);

    /// <summary>Writer only: number of the latest opening.</summary>
    public long Owner { get; set; }

    /// <summary>Writer only: the group is removed, or will be when everything written so far is durable.</summary>
    public bool IsGone => Planned.IsRemoved;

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
                return First;
            }
        }
    }

    public long LastIndex
    {
        get
        {
            lock (_lock)
            {
                return Last;
            }
        }
    }

    public InitialState InitialState
    {
        get
        {
            lock (_lock)
            {
                return new InitialState(_hardState, _confState);
            }
        }
    }

    /// <summary>Position that the log continues after.</summary>
    public EntryId Compacted
    {
        get
        {
            lock (_lock)
            {
                return _compacted;
            }
        }
    }

    private long First => _compacted.Index + 1;

    private long Last => _compacted.Index + _slots.Count;

    public bool TryGetTerm(long index, out long term)
    {
        lock (_lock)
        {
            if (index == _compacted.Index)
            {
                term = _compacted.Term;
                return true;
            }

            var known = index >= First && index <= Last;
            term = known ? _slots[(int)(index - First)].Term : 0;
            return known;
        }
    }

    public bool TryGetSnapshot(out Snapshot snapshot)
    {
        // Snapshots come from the state machine; the replica wraps this reader in one that provides them.
        snapshot = null!;
        return false;
    }

    /// <summary>Where an entry stands, or false if it is not live.</summary>
    public bool TryGetSlot(long index, out LogEntryLocation slot)
    {
        lock (_lock)
        {
            var known = index >= First && index <= Last;
            slot = known ? _slots[(int)(index - First)] : default;
            return known;
        }
    }

    public long FindTail(long bytes)
    {
        lock (_lock)
        {
            var index = Last + 1;
            while (index > First && (bytes -= _slots[(int)(index - 1 - First)].RecordSize) >= 0)
            {
                index--;
            }

            return index;
        }
    }

    /// <summary>Lists the indexes of the entries that stand in a segment.</summary>
    public void FindEntriesIn(Segment segment, List<long> into)
    {
        lock (_lock)
        {
            for (var i = 0; i < _slots.Count; i++)
            {
                if (_slots[i].Segment == segment)
                {
                    into.Add(First + i);
                }
            }
        }
    }

    public override string ToString() =>
        $"{Id} number {Number} generation {Generation} log {First}..{Last} after {_compacted} {_hardState}";
}
