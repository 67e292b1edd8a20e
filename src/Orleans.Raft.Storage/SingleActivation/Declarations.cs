using System.Collections.Concurrent;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Silos that were declared dead and whose lease may not be over yet, with the moment from which this process knows it.
/// That moment is later than the declaration, so the time reckoned from it is long enough.
/// </summary>
internal sealed class Declarations(TimeProvider clock)
{
    private readonly ConcurrentDictionary<SiloAddress, (long Known, TimeSpan Hold)> _silos = new();
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the next declaration is noted.</summary>
    public Task Changed => Volatile.Read(ref _changed).Task;

    /// <summary>Notes a declaration that the table has. Only the first time counts.</summary>
    public void Note(SiloAddress silo, LeaseMark mark)
    {
        if (_silos.TryAdd(silo, (clock.GetTimestamp(), mark.Hold)))
        {
            Interlocked
                .Exchange(ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously))
                .TrySetResult();
        }
    }

    /// <summary>How long the silo's status must not become <c>Dead</c> yet; 0 when its lease is surely over.</summary>
    public TimeSpan Remaining(SiloAddress silo)
    {
        if (!_silos.TryGetValue(silo, out var declared))
        {
            return Timeout.InfiniteTimeSpan;
        }

        var remaining = declared.Hold - clock.GetElapsedTime(declared.Known);
        return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
    }

    /// <summary>Forgets all silos but those that are not dead yet.</summary>
    public void Keep(IReadOnlyCollection<SiloAddress> silos)
    {
        foreach (var silo in _silos.Keys.Where(silo => !silos.Contains(silo)).ToList())
        {
            _silos.TryRemove(silo, out _);
        }
    }
}
