using Key = (string Provider, Orleans.Runtime.GrainId Grain, string State);

namespace Orleans.Raft.Storage.States;

/// <summary>The bases of the large states that a silo's grains have last read or written, for all its providers.</summary>
/// <param name="capacity">The bytes beyond which the oldest are dropped.</param>
internal sealed class BaseCache(long capacity)
{
    private const int EntryOverhead = 512;

    private readonly Lock _gate = new();
    private readonly LinkedList<(Key Key, PatchHistory History)> _byAge = [];
    private readonly Dictionary<Key, LinkedListNode<(Key Key, PatchHistory History)>> _entries = [];
    private long _bytes;

    public long Bytes => Volatile.Read(ref _bytes);

    public static BaseCache ForMemory(long memory) => new(Math.Min(memory / 32, 256 << 20));

    /// <summary>Whether a base of this size leaves room for others.</summary>
    public bool Takes(int bytes) => bytes <= capacity / 2;

    public PatchHistory? Find(Key key)
    {
        lock (_gate)
        {
            return _entries.GetValueOrDefault(key)?.Value.History;
        }
    }

    /// <summary>Replaces the entry of a state. Null removes it.</summary>
    public void Set(Key key, PatchHistory? history)
    {
        lock (_gate)
        {
            Remove_Locked(key);
            if (history is not null)
            {
                _entries[key] = _byAge.AddLast((key, history));
                _bytes += SizeOf(key, history);
            }

            while (_bytes > capacity)
            {
                Remove_Locked(_byAge.First!.Value.Key);
            }
        }
    }

    private static int SizeOf(Key key, PatchHistory history) =>
        EntryOverhead + key.Grain.Key.Value.Length + (history.Base?.Plain.Length ?? 0);

    private void Remove_Locked(Key key)
    {
        if (_entries.Remove(key, out var entry))
        {
            _byAge.Remove(entry);
            _bytes -= SizeOf(key, entry.Value.History);
        }
    }
}
