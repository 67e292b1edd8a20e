using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.States;

/// <summary>A grain state of a provider.</summary>
internal readonly record struct ProviderStateId(string Provider, GrainId Grain, string Name);

/// <summary>
/// Finds the states that this silo's callers use most, in a bounded table. When the table is full, its less used half is
/// forgotten, so a state that has a notable share of the calls stays, and its counts are lower bounds. A call never
/// waits: it is not counted if another thread has the table. Nothing is counted before the first <see cref="Take"/>.
/// </summary>
internal sealed class HotStateTracker
{
    /// <summary>The size of the table.</summary>
    public const int Capacity = 512;

    private readonly Lock _gate = new();
    private readonly long[] _sorted = new long[Capacity];
    private volatile Dictionary<ProviderStateId, (long Writes, long Reads)>? _counts;

    /// <summary>Counts a call.</summary>
    public void Record(ProviderStateId state, bool isRead)
    {
        if (_counts is null || !_gate.TryEnter())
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
