namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Opens when the silo's storage providers have started. Replicas run before that, and must not call a storage that has
/// not started (docs/internals/safety.md#backing-rows).
/// </summary>
internal sealed class BackingStorageStartGate : ILifecycleParticipant<ISiloLifecycle>
{
    private readonly TaskCompletionSource _open = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the gate opens.</summary>
    public Task IsOpen => _open.Task;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) =>
        observer.Subscribe(nameof(BackingStorageStartGate), BackingRegistration.LastStage + 1, _ =>
        {
            Open();
            return Task.CompletedTask;
        });

    /// <summary>Opens the gate.</summary>
    public void Open() => _open.TrySetResult();
}
