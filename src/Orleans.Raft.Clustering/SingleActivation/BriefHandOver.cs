using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Limits how long a stopping silo waits for others to take over its ranges of the grain directory. A silo with Orleans'
/// other directory never does, so each stop beside one would last until the host's timeout. A successor that is only
/// late recovers the range from the silos' activations.
/// </summary>
internal sealed class BriefHandOver(ILifecycleParticipant<ISiloLifecycle> directory, TimeProvider time)
    : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(3);

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) => directory.Participate(new Lifecycle(observer, time));

    private sealed class Lifecycle(ISiloLifecycle silo, TimeProvider time) : ISiloLifecycle
    {
        public int HighestCompletedStage => silo.HighestCompletedStage;

        public int LowestStoppedStage => silo.LowestStoppedStage;

        public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer) =>
            silo.Subscribe(observerName, stage, observer.OnStart, async stopping =>
            {
                using var limit = new CancellationTokenSource(Limit, time);
                using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, stopping);
                await observer.OnStop(either.Token).ConfigureAwait(false);
            });
    }
}
