using System.Collections.Concurrent;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// The activations of the default grain directory whose code can still run: from their registration until their
/// lifecycle has stopped. When Orleans recovers a range of its directory, it omits those that have begun to deactivate,
/// although their last calls, their timers and <c>OnDeactivateAsync</c> may yet write. <see cref="DirectoryRangeGuard"/>
/// adds them from this list (docs/safety/voters.md#single-activation).
/// </summary>
/// <param name="find">Finds the activation to which this silo delivers a grain's calls; null if Orleans differs.</param>
internal sealed class RunningActivations(Func<GrainId, IGrainContext?>? find)
{
    private readonly ConcurrentDictionary<IGrainContext, Entry> _running = new(ReferenceEqualityComparer.Instance);

    public IEnumerable<IGrainContext> All => _running.Keys;

    /// <summary>The activation to which this silo delivers a grain's calls; null if there is none.</summary>
    public IGrainContext? Find(GrainId grain) => find?.Invoke(grain);

    /// <summary>Lists an activation that is being created, once it has started.</summary>
    public void Watch(IGrainContext grain) =>
        grain.ObservableLifecycle.Subscribe(
            nameof(RunningActivations),
            GrainLifecycleStage.First,
            new Entry(this, grain)
        );

    /// <summary>Whether Orleans has given an activation up as stuck, which frees its directory entry.</summary>
    public bool IsAbandoned(IGrainContext grain) =>
        find is not null && _running.ContainsKey(grain) && !ReferenceEquals(find(grain.GrainId), grain);

    /// <summary>The addresses of the registered activations whose hash is in a range of the directory.</summary>
    public IEnumerable<GrainAddress> In(Func<uint, bool> range) =>
        from entry in _running
        let grain = entry.Key
        where range(grain.GrainId.GetUniformHashCode())
        where grain.Address.MembershipVersion != MembershipVersion.MinValue && !IsAbandoned(grain)
        select grain.Address;

    private sealed class Entry(RunningActivations list, IGrainContext grain) : ILifecycleObserver
    {
        public Task OnStart(CancellationToken cancellationToken)
        {
            list._running[grain] = this;
            return Task.CompletedTask;
        }

        // Orleans unregisters or migrates the activation only after this.
        public Task OnStop(CancellationToken cancellationToken)
        {
            list._running.TryRemove(grain, out _);
            return Task.CompletedTask;
        }
    }
}
