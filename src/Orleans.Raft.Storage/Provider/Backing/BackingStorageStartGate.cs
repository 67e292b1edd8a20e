namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Opens when the silo's storage providers have started, and have passed their checks. Replicas run before that, and must
/// not call a storage that has not started (docs/safety/states.md#backing-rows), or is the wrong one.
/// </summary>
internal sealed class BackingStorageStartGate : ILifecycleParticipant<ISiloLifecycle>
{
    private readonly TaskCompletionSource _open = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<BackingCheck> _checks = [];

    /// <summary>Completes when the gate opens.</summary>
    public Task IsOpen => _open.Task;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) =>
        observer.Subscribe(nameof(BackingStorageStartGate), SiloStages.UseOtherStorages, async token =>
        {
            await Task.WhenAll(_checks.Select(check => check.VerifyAsync(token)));
            Open();
        });

    /// <summary>Adds a provider's check, before the silo starts.</summary>
    public void Require(BackingCheck check) => _checks.Add(check);

    /// <summary>Opens the gate.</summary>
    public void Open() => _open.TrySetResult();
}
