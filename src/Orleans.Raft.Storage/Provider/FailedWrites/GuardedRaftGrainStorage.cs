using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// The guard on failed writes. It reports what a grain does with its own states to its <see cref="FailedChanges"/>.
/// It is the outermost wrapper, so Orleans' logs and metrics name the provider by this class.
/// </summary>
/// <param name="inner">The storage that serves.</param>
/// <param name="activations">Finds the activation that calls.</param>
/// <param name="logger">Gets the changes that are discarded.</param>
internal sealed class GuardedRaftGrainStorage(IGrainStorage inner, CallingActivations activations, ILogger logger)
    : StorageWrapper(inner)
{
    private readonly ProviderOutbox? _outbox = OutboxAttachments.OutboxOf(inner);

    private enum Operation
    {
        Read,
        Write,
        Clear,
    }

    public ILogger Logger => logger;

    /// <inheritdoc/>
    public override Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) => RunAsync(new Request<T>(Operation.Read, new(grainId, stateName), grainState, cancellationToken));

    /// <inheritdoc/>
    public override Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) => RunAsync(new Request<T>(Operation.Write, new(grainId, stateName), grainState, cancellationToken));

    /// <inheritdoc/>
    public override Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) => RunAsync(new Request<T>(Operation.Clear, new(grainId, stateName), grainState, cancellationToken));

    private Task RunAsync<T>(Request<T> request)
    {
        if (activations.FindOnScheduler(request.Id.GrainId) is { } activation)
        {
            return GuardAsync(activation, request);
        }

        if (activations.FindLeft(request.Id.GrainId, request.State) is { } left)
        {
            return ReturnToAsync(left, request);
        }

        return PassAsync(request);
    }

    // This guard and the wrappers inside it keep their data in the activation, and use it only on its scheduler.
    private Task ReturnToAsync<T>(IGrainContext activation, Request<T> request)
    {
        var turn = new Task<Task>(() => GuardAsync(activation, request));
        activation.Scheduler.QueueTask(turn);
        return turn.Unwrap();
    }

    private Task GuardAsync<T>(IGrainContext activation, Request<T> request)
    {
        // Orleans reads a transactional or event-sourced state again by itself.
        if (DeclaredStates.KindOfStored(typeof(T)) is not StateKind.Persistent)
        {
            return PassAsync(request);
        }

        var changes = FailedChanges.Of(activation);
        if (request.Operation is not Operation.Read)
        {
            return StoreAsync(changes, request);
        }

        // Only a read that follows a failure lifts its refusal.
        changes.OnReading(request.State);
        return changes.HasFailures ? ReadAsync(changes, request) : PassAsync(request);
    }

    private async Task ReadAsync<T>(FailedChanges changes, Request<T> request)
    {
        await PassAsync(request);
        changes.OnRead(new(this, request.Id.StateName));
    }

    private async Task StoreAsync<T>(FailedChanges changes, Request<T> request)
    {
        var state = new GuardedState(this, request.Id.StateName);
        var call = FailedWriteFilter.CurrentCall;
        changes.RequireWritable(state, call);
        try
        {
            await PassAsync(request);
        }
        catch (Exception exception)
        {
            // An outbox refuses the writes of a stale state, and reads it again before the next call.
            if (_outbox?.Find(request.Id.GrainId, request.Id.StateName) is not { IsStale: true })
            {
                activations.OnFailed(request.State, changes.Activation);
                changes.OnFailed(
                    state,
                    call,
                    exception,
                    changes.WasReadAtStart(request.State) ? ReaderOf(request) : null
                );
            }

            throw;
        }

        changes.OnStored(state);
    }

    private Func<Task> ReaderOf<T>(Request<T> failed) =>
        () => Inner.ReadStateAsync(failed.Id.StateName, failed.Id.GrainId, failed.State);

    private Task PassAsync<T>(Request<T> request)
    {
        var (operation, id, state, token) = request;
        return operation switch
        {
            Operation.Read => Inner.ReadStateAsync(id.StateName, id.GrainId, state, token),
            Operation.Write => Inner.WriteStateAsync(id.StateName, id.GrainId, state, token),
            Operation.Clear => Inner.ClearStateAsync(id.StateName, id.GrainId, state, token),
        };
    }

    private readonly record struct Request<T>(
        Operation Operation,
        RaftStateId Id,
        IGrainState<T> State,
        CancellationToken Token
    );
}
