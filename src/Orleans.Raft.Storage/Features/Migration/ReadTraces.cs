using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Tells whether a read through some grain storage arrives at a provider that declares a move. The storage in between
/// may change the state's id, or leave the caller's execution context, so a read is recognized by either of the two.
/// </summary>
internal sealed class ReadTraces(string provider)
{
    private static readonly AsyncLocal<Trace?> Current = new();

    private readonly ConcurrentDictionary<RaftStateId, Trace> _open = new();

    /// <summary>Makes a read, which fills in its trace if it arrives.</summary>
    public async Task<T> FollowAsync<T>(Trace trace, Func<Task<T>> read)
    {
        Current.Value = trace;
        _open[trace.Id] = trace;
        try
        {
            return await read();
        }
        finally
        {
            _open.TryRemove(KeyValuePair.Create(trace.Id, trace));
        }
    }

    /// <summary>Records a read that has arrived. True if its id is made up, so that the state does not exist.</summary>
    public bool OnRead<T>(RaftStateId id)
    {
        if ((_open.GetValueOrDefault(id) ?? Current.Value) is not { } trace)
        {
            return false;
        }

        trace.Arrivals[provider] = typeof(T);
        return trace.IsMadeUp && trace.Id == id;
    }

    /// <summary>One read.</summary>
    internal sealed record Trace(RaftStateId Id, bool IsMadeUp)
    {
        /// <summary>The providers at which it has arrived, each with the class that it was asked for.</summary>
        public ConcurrentDictionary<string, Type> Arrivals { get; } = new();
    }
}
