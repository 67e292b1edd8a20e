using System.Reflection;
using Orleans.Concurrency;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// The states of one activation whose write has failed, and the calls that it runs (docs/safety/states.md#failed-changes).
/// </summary>
/// <remarks>
/// <para>
/// A grain changes its state in memory, and then writes it. If the write fails, Orleans leaves the change there, and a
/// caller's retry makes it a second time. So the activation ends, which also discards the grain's fields.
/// </para>
/// <para>
/// The call that has made the write is its <b>owner</b>. It has not answered yet, so it may write again, and the activation
/// stays if that succeeds. No other code may store the change: not a call that interleaves, not <c>OnDeactivateAsync</c>,
/// and not the next activation after a migration (<see cref="MigrationVeto"/>). If other calls were running at the failure,
/// the state may have their changes too, and they may report them as not applied. The failure then has no owner.
/// </para>
/// <para>
/// A call is any object that is equal only for the same call. Null stands for the code outside of calls, such as
/// <c>OnActivateAsync</c>. All members run on the activation's scheduler.
/// </para>
/// </remarks>
internal sealed class FailedChanges(IGrainContext activation)
{
    private static readonly object NoOwner = new();

    private readonly LinkedList<object> _running = [];
    private Dictionary<object, Failure>? _failures;

    /// <summary>Whether a write has failed, and has not been repeated with success.</summary>
    public bool HasFailures => _failures is not null;

    /// <summary>Those of an activation.</summary>
    public static FailedChanges Of(IGrainContext activation)
    {
        if (activation.GetComponent<FailedChanges>() is not { } changes)
        {
            activation.SetComponent(changes = new FailedChanges(activation));
        }

        return changes;
    }

    /// <summary>A call begins. Pass the result to <see cref="EndCall"/>.</summary>
    /// <exception cref="RaftUnavailableException">It would see the change of another call's failed write.</exception>
    public LinkedListNode<object> BeginCall(object call)
    {
        if (_failures is not null && FindForeign(call) is { } failure)
        {
            if (_running.Count == 0)
            {
                Disown();
            }

            Deactivate(failure);
            throw new RaftUnavailableException(
                $"The call has not begun, because grain {activation.GrainId} has a change whose write has failed, and is "
                    + $"being deactivated. Repeat the call. The failure was: {failure.Message}"
            );
        }

        return _running.AddLast(call);
    }

    /// <summary>A call returns.</summary>
    /// <param name="call">The result of <see cref="BeginCall"/>.</param>
    /// <param name="continues">Whether it is an enumeration that has further steps.</param>
    public void EndCall(LinkedListNode<object> call, bool continues)
    {
        _running.Remove(call);
        if (_failures is not null && !continues && _running.Count == 0)
        {
            Disown();
            Deactivate(_failures.Values.First());
        }
    }

    /// <summary>Throws if a write or clear would store a change that another call reports as not applied.</summary>
    public void RequireWritable(object state, string stateName, object? call)
    {
        // A filter that invokes the method again makes the change a second time.
        if (_failures?.GetValueOrDefault(state) is { } earlier && earlier.Invocation != InvocationOf(call))
        {
            earlier.Owner = NoOwner;
        }

        if (_failures?.GetValueOrDefault(state) is { IsRefused: true } failure && !Equals(failure.Owner, call))
        {
            // The state may now have the change of this call too.
            failure.Owner = NoOwner;
            Deactivate(failure);
            throw new InconsistentStateException(
                $"State '{stateName}' of grain {activation.GrainId} was not written, because it has a change whose write "
                    + "has failed in another call or invocation, or beside another call. Let this exception end the call, and "
                    + $"repeat the call. The failure was: {failure.Message}"
            );
        }
    }

    /// <summary>A write or clear has failed.</summary>
    public void OnFailed(object state, object? call, Exception exception)
    {
        var isAlone = _running.All(one => one.Equals(call));
        var failure = (_failures ??= new(ReferenceEqualityComparer.Instance))[state] = new Failure(exception.Message)
        {
            Owner = isAlone ? call : NoOwner,
            Invocation = InvocationOf(call),

            // A change with an unknown outcome may be stored, so a later write may have it too.
            IsRefused = exception is not (OutcomeUnknownException or OperationCanceledException),
        };
        MigrationVeto.Raise(activation);

        // Orleans holds new calls for the next activation from then on, which spares them the refusal of BeginCall.
        var hasCallEnded = _running.Count == 0 && call is not (null or FailedWriteFilter.Enumeration);
        if (!isAlone || hasCallEnded || Interleaves(activation.GrainInstance?.GetType()))
        {
            Deactivate(failure);
        }
    }

    /// <summary>A write or clear has succeeded, so the state in memory is the stored one.</summary>
    public void OnStored(object state)
    {
        if (_failures is not null && _failures.Remove(state) && _failures.Count == 0)
        {
            _failures = null;
            MigrationVeto.Lower(activation);
        }
    }

    /// <summary>A read has discarded the change. The grain's fields may still have it, so the activation still ends.</summary>
    public void OnRead(object state)
    {
        if (_failures?.GetValueOrDefault(state) is { } failure)
        {
            failure.IsRefused = false;
            failure.IsInMemory = false;
        }
    }

    private static object? InvocationOf(object? call) => (call as FailedWriteFilter.Call)?.MarkInvocation();

    private static bool Interleaves(Type? grainClass) =>
        grainClass is not null
        && (
            grainClass.IsDefined(typeof(ReentrantAttribute))
            || grainClass.IsDefined(typeof(MayInterleaveAttribute))
            || grainClass
                .GetInterfaces()
                .SelectMany(static one => one.GetMethods())
                .Any(static one => one.IsDefined(typeof(AlwaysInterleaveAttribute)))
        );

    private Failure? FindForeign(object call) =>
        _failures!.Values.FirstOrDefault(one => one.IsInMemory && !call.Equals(one.Owner));

    private void Disown()
    {
        foreach (var failure in _failures!.Values)
        {
            failure.Owner = NoOwner;
        }
    }

    // It takes effect when the running calls have ended.
    private void Deactivate(Failure failure) =>
        activation.Deactivate(
            new(DeactivationReasonCode.ApplicationError, $"A write has failed: {failure.Message}"),
            CancellationToken.None
        );

    private sealed class Failure(string message)
    {
        public string Message => message;

        public object? Owner { get; set; }

        /// <summary>Which of the owner's invocations of its method has failed.</summary>
        public object? Invocation { get; init; }

        /// <summary>Whether only the owner may write the state.</summary>
        public bool IsRefused { get; set; }

        public bool IsInMemory { get; set; } = true;
    }
}
