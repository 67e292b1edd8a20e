using System.Collections.Concurrent;
using Orleans.Runtime;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>Waits for the test: in its calls, or with the key <c>state</c> where a state would be read.</summary>
public interface IHeldGrain : IGrainWithStringKey
{
    Task Call();
}

public sealed class HeldGrain(HeldGrain.Hold hold) : Grain, IHeldGrain, ILifecycleParticipant<IGrainLifecycle>
{
    public void Participate(IGrainLifecycle lifecycle) =>
        lifecycle.Subscribe<HeldGrain>(GrainLifecycleStage.SetupState, _ =>
            this.GetPrimaryKeyString() == "state" ? hold.WaitAsync() : Task.CompletedTask
        );

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        hold.Activated.Enqueue(this.GetPrimaryKeyString());
        return Task.CompletedTask;
    }

    public Task Call() => hold.WaitAsync();

    public sealed class Hold
    {
        private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _waits;

        public ConcurrentQueue<string> Activated { get; } = new();

        public int Waits => Volatile.Read(ref _waits);

        public void Release() => _released.SetResult();

        public Task WaitAsync()
        {
            Interlocked.Increment(ref _waits);
            return _released.Task;
        }
    }
}
