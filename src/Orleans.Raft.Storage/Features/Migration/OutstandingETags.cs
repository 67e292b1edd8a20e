using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// The states for which active grains of this silo may hold an ETag of Raft. To translate it after the other storage
/// has taken over, the silo needs the version that was mirrored last. It reads those versions at once, because the next
/// deployment may take the groups' majority away while the grains are still active
/// (docs/safety/moves.md#move-etags).
/// </summary>
internal sealed class OutstandingETags(ProviderMove move, IGrainContextAccessor? contexts)
{
    private readonly ConcurrentDictionary<(ActivationId Holder, RaftStateId Id), MirroredVersion?> _held = new();
    private readonly Lock _gate = new();
    private (long Epoch, Task Task) _loading = (0, Task.CompletedTask);

    /// <summary>Remembers a state until the calling grain is deactivated, if it is that grain's own.</summary>
    public void Add(RaftStateId id)
    {
        if (
            contexts?.GrainContext is { } grain
            && grain.GrainId == id.GrainId
            && _held.TryAdd((grain.ActivationId, id), null)
        )
        {
            RemoveAsync(grain, id).Ignore();
        }
    }

    /// <summary>What was loaded for a state of the calling grain; null if nothing was.</summary>
    public MirroredVersion? Find(RaftStateId id) =>
        contexts?.GrainContext is { } grain ? _held.GetValueOrDefault((grain.ActivationId, id)) : null;

    /// <summary>Reads the versions once for each epoch in which the other storage serves.</summary>
    public Task LoadAsync()
    {
        lock (_gate)
        {
            if (
                move.State is { Phase: RaftMovePhase.InOther } moveState
                && (
                    moveState.Epoch != _loading.Epoch
                    || _loading.Task is { IsCompleted: true, IsCompletedSuccessfully: false }
                )
            )
            {
                _loading = (moveState.Epoch, Task.Run(ReadAllAsync));
            }

            return _loading.Task;
        }
    }

    private async Task ReadAllAsync()
    {
        foreach (var chunk in _held.Chunk(MovePass.DefaultParallelism))
        {
            await Task.WhenAll(
                chunk.Select(async one =>
                    _held.TryUpdate(
                        one.Key,
                        (await move.Groups.ReadAsync(one.Key.Id, CancellationToken.None)).Mirrored,
                        one.Value
                    )
                )
            );
        }
    }

    private async Task RemoveAsync(IGrainContext grain, RaftStateId id)
    {
        await grain.Deactivated.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _held.TryRemove((grain.ActivationId, id), out _);
    }
}
