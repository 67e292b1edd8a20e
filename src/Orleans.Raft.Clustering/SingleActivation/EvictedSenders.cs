using Orleans.Raft.Hosting;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Makes this silo's replicas refuse what an evicted silo sends. A call that was running when its silo froze continues
/// when that wakes, and may write a state that the grain's next activation has already read. A silo with a lease has
/// read the table within the time that an eviction waits, so it knows the evicted silo before any such activation exists.
/// </summary>
internal sealed class EvictedSenders
{
    // The key of a grain service is the address of its silo.
    private volatile HashSet<IdSpan> _keys = [];

    /// <summary>Takes over the silos whose rows have the eviction flag, by their parsable addresses.</summary>
    public void Set(IEnumerable<string> silos) => _keys = [.. silos.Select(IdSpan.Create)];

    /// <summary>Whether a silo is known to be evicted.</summary>
    public bool Contains(SiloAddress silo) => _keys.Contains(IdSpan.Create(silo.ToParsableString()));

    /// <summary>Whether a call carries a batch of Raft's messages from an evicted silo.</summary>
    public bool HaveSent(IIncomingGrainCallContext call) =>
        _keys is { Count: > 0 } keys
        && call.SourceId is { } sender
        && keys.Contains(sender.Key)
        && call.IsRaftInternalCall()
        && call.MethodName == nameof(IRaftEndpoint.DeliverAsync);
}
