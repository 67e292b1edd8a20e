using System.Collections.Concurrent;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Silos that were declared dead and whose lease may not be over yet, each with the time at which this process learned
/// of the declaration. That time is later than the declaration, so a wait counted from it is long enough.
/// </summary>
internal sealed class DeathDeclarations(TimeProvider clock)
{
    private readonly ConcurrentDictionary<SiloAddress, (long Known, TimeSpan Hold)> _silos = new();
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the next declaration is recorded.</summary>
    public Task Changed => Volatile.Read(ref _changed).Task;

    /// <summary>Records a declaration that is stored in the table. Only the first call for a silo counts.</summary>
    public void Record(SiloAddress silo, LeaseRecord leaseRecord)
    {
        if (_silos.TryAdd(silo, (clock.GetTimestamp(), leaseRecord.Hold)))
        {
            Interlocked
                .Exchange(ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously))
                .TrySetResult();
        }
    }

    /// <summary>
    /// Time until the silo's status may become <c>Dead</c>: 0 when its lease is surely over, infinite if no declaration
    /// is recorded.
    /// </summary>
    public TimeSpan Remaining(SiloAddress silo)
    {
        if (!_silos.TryGetValue(silo, out var declared))
        {
            return Timeout.InfiniteTimeSpan;
        }

        var remaining = declared.Hold - clock.GetElapsedTime(declared.Known);
        return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
    }

    /// <summary>Forgets all silos except the given ones, whose status is not <c>Dead</c> yet.</summary>
    public void Keep(IReadOnlyCollection<SiloAddress> silos)
    {
        foreach (var silo in _silos.Keys.Where(silo => !silos.Contains(silo)).ToList())
        {
            _silos.TryRemove(silo, out _);
        }
    }
}
