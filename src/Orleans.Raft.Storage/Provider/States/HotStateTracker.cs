using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.States;

/// <summary>A grain state of a provider.</summary>
internal readonly record struct ProviderStateId(string Provider, GrainId Grain, string Name);

/// <summary>
/// Finds the states that this silo's callers use most, in a bounded table. When the table is full, its less used half is
/// forgotten, so a state that has a notable share of the calls stays, and its counts are lower bounds. A call never
/// waits: it is not counted if another thread has the table. Nothing is counted before the first <see cref="Take"/>.
/// The calls for each grain type are counted separately, because a busy type need not have a busy state.
/// </summary>
internal sealed class HotStateTracker
{
    /// <summary>The size of the table.</summary>
    public const int Capacity = 512;

    // Any code can store states under made-up types.
    private const int MaxTypes = 1024;

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<(string Provider, GrainType Type), long[]> _types = new();
    private readonly long[] _sorted = new long[Capacity];
    private volatile Dictionary<ProviderStateId, (long Writes, long Reads)>? _counts;
    private int _typeCount;

    /// <summary>Counts a call.</summary>
    public void Record(ProviderStateId state, bool isRead)
    {
        if (_counts is null)
        {
            return;
        }

        var type = (state.Provider, state.Grain.Type);
        if (_types.TryGetValue(type, out var calls) || (calls = TryAdd(type)) is not null)
        {
            Interlocked.Increment(ref calls[isRead ? 1 : 0]);
        }

        if (!_gate.TryEnter())
        {
            return;
        }

        try
        {
            var counts = _counts;
            if (counts.Count == Capacity)
            {
                ForgetHalf_Locked(counts);
            }

            ref var count = ref CollectionsMarshal.GetValueRefOrAddDefault(counts, state, out _);
            count = isRead ? (count.Writes, count.Reads + 1) : (count.Writes + 1, count.Reads);
        }
        finally
        {
            _gate.Exit();
        }
    }

    /// <summary>Returns the counts since the last call, and begins again.</summary>
    public Dictionary<ProviderStateId, (long Writes, long Reads)> Take()
    {
        lock (_gate)
        {
            var taken = _counts ?? [];
            _counts = [];
            return taken;
        }
    }

    /// <summary>Returns the calls for each grain type that has had any since the last call.</summary>
    public List<(string Provider, GrainType Type, long Writes, long Reads)> TakeTypes()
    {
        var taken = new List<(string, GrainType, long, long)>();
        foreach (var (key, calls) in _types)
        {
            var writes = Interlocked.Exchange(ref calls[0], 0);
            var reads = Interlocked.Exchange(ref calls[1], 0);
            if (writes + reads > 0)
            {
                taken.Add((key.Provider, key.Type, writes, reads));
            }
            else if (_types.TryRemove(key, out _))
            {
                Interlocked.Decrement(ref _typeCount);
            }
        }

        return taken;
    }

    private long[]? TryAdd((string, GrainType) type)
    {
        if (_typeCount < MaxTypes && _types.TryAdd(type, new long[2]))
        {
            Interlocked.Increment(ref _typeCount);
        }

        return _types.GetValueOrDefault(type);
    }

    private void ForgetHalf_Locked(Dictionary<ProviderStateId, (long Writes, long Reads)> counts)
    {
        var place = 0;
        foreach (var (writes, reads) in counts.Values)
        {
            _sorted[place++] = writes + reads;
        }

        Array.Sort(_sorted);
        foreach (var (state, (writes, reads)) in counts)
        {
            if (writes + reads <= _sorted[Capacity / 2])
            {
                counts.Remove(state);
            }
        }
    }
}
