using System.Reflection;
using Microsoft.Extensions.Logging;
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
/// Null stands for the code outside of calls, such as <c>OnActivateAsync</c>. If that catches a failure, the next
/// activation would only meet it again. So the state is read again before the first call, and the activation stays.
/// </para>
/// <para>
/// All members but <see cref="HasHadCall"/> run on the activation's scheduler.
/// </para>
/// </remarks>
internal sealed partial class FailedChanges(IGrainContext activation)
{
    private static readonly object NoOwner = new();

    private readonly LinkedList<object> _running = [];
    private Dictionary<GuardedState, Failure>? _failures;

    // The objects into which states were read before the first call, and null from then on.
    private volatile List<object>? _readAtStart = [];
    private Task _start = Task.CompletedTask;

    public IGrainContext Activation => activation;

    public bool HasHadCall => _readAtStart is null;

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

    /// <summary>Completes when the changes of the writes that have failed before the first call are discarded.</summary>
    public Task EndStartAsync()
    {
        if (!HasHadCall)
        {
            _readAtStart = null;
            if (_failures is not null)
            {
                _start = DiscardAsync([.. _failures]);
            }
        }

        return _start;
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
    public void RequireWritable(GuardedState state, FailedWriteFilter.Call? call)
    {
        if (_failures?.GetValueOrDefault(state) is not { } failure)
        {
            return;
        }

        // A read beside this write could put an older value under its ETag.
        failure.ReadAgain = null;

        // A filter that invokes the method again makes the change a second time.
        if (failure.Invocation != call?.MarkInvocation())
        {
            failure.Owner = NoOwner;
        }

        if (failure.IsRefused && !Equals(failure.Owner, call))
        {
            // The state may now have the change of this call too.
            failure.Owner = NoOwner;
            Deactivate(failure);
            throw new InconsistentStateException(
                $"State '{state.Name}' of grain {activation.GrainId} was not written, because it has a change whose write "
                    + "has failed in another call or invocation, or beside another call. Let this exception end the call, and "
                    + $"repeat the call. The failure was: {failure.Message}"
            );
        }
    }

    /// <summary>A write or clear has failed.</summary>
    /// <param name="state">Which state it is.</param>
    /// <param name="call">The call that has made it.</param>
    /// <param name="exception">Its error.</param>
    /// <param name="readAgain">Reads the state into the object that was to be stored; null if that is of no use.</param>
    public void OnFailed(GuardedState state, FailedWriteFilter.Call? call, Exception exception, Func<Task>? readAgain)
    {
        var isAlone = _running.All(one => one.Equals(call));
        var failure = new Failure(state, exception.Message)
        {
            Owner = isAlone ? call : NoOwner,
            Invocation = call?.MarkInvocation(),
            ReadAgain = readAgain,

            // A change with an unknown outcome may be stored, so a later write may have it too.
            IsRefused = exception is not (OutcomeUnknownException or OperationCanceledException),
        };
        _failures ??= [];
        _failures[state] = failure;
        MigrationVeto.Raise(activation);
        if (!HasHadCall)
        {
            return;
        }

        // Orleans holds new calls for the next activation from then on, which spares them the refusal of BeginCall.
        var hasCallEnded = _running.Count == 0 && call is { Enumeration: null };
        if (!isAlone || hasCallEnded || Interleaves(activation.GrainInstance?.GetType()))
        {
            Deactivate(failure);
        }
    }

    /// <summary>A write or clear has succeeded, so the state in memory is the stored one.</summary>
    public void OnStored(GuardedState state)
    {
        if (_failures is not null && _failures.Remove(state) && _failures.Count == 0)
        {
            _failures = null;
            MigrationVeto.Lower(activation);
        }
    }

    /// <summary>A state is about to be read into an object.</summary>
    public void OnReading(object target) => _readAtStart?.Add(target);

    /// <summary>
    /// Whether no call has begun, and an object is known to be the grain's own. A decorator may pass a copy with each call.
    /// </summary>
    public bool WasReadAtStart(object target) =>
        _readAtStart?.Contains(target, ReferenceEqualityComparer.Instance) is true;

    /// <summary>A read has discarded the change. The grain's fields may still have it, so the activation still ends.</summary>
    public void OnRead(GuardedState state)
    {
        if (_failures?.GetValueOrDefault(state) is { } failure)
        {
            failure.IsRefused = false;
            failure.IsInMemory = false;
        }
    }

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

    [LoggerMessage(
        EventId = 10,
        Level = LogLevel.Warning,
        Message = "Grain type {GrainType}: the grain {Grain} discards its unwritten change of the state '{State}', because "
            + "the write has failed and was not repeated. {Effect} The failure was: {Failure}"
    )]
    private static partial void LogDiscarded(
        ILogger logger,
        GrainType grainType,
        GrainId grain,
        string state,
        string effect,
        string failure
    );

    private async Task DiscardAsync(KeyValuePair<GuardedState, Failure>[] failures)
    {
        foreach (var (state, failure) in failures)
        {
            if (!failure.IsInMemory)
            {
                OnStored(state);
            }
            else if (failure.ReadAgain is { } readAgain)
            {
                failure.Owner = NoOwner;
                failure.IsRefused = true;
                try
                {
                    await readAgain();
                }
                catch
                {
                    Deactivate(failure);
                    throw;
                }

                Report(failure, "It has read the state again, so references into the former State are outdated.");
                OnStored(state);
            }
        }
    }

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
    private void Deactivate(Failure failure)
    {
        Report(failure, "It is deactivated, which also ends its timers.");
        activation.Deactivate(
            new(DeactivationReasonCode.ApplicationError, $"A write has failed: {failure.Message}"),
            CancellationToken.None
        );
    }

    // No caller hears of the failure in a timer's tick, in a one-way call, or in a call that catches it.
    private void Report(Failure failure, string effect)
    {
        if (!failure.IsReported)
        {
            failure.IsReported = true;
            var grain = activation.GrainId;
            LogDiscarded(failure.State.Storage.Logger, grain.Type, grain, failure.State.Name, effect, failure.Message);
        }
    }

    private sealed class Failure(GuardedState state, string message)
    {
        public GuardedState State => state;

        public string Message => message;

        public object? Owner { get; set; }

        /// <summary>Which of the owner's invocations of its method has failed.</summary>
        public object? Invocation { get; init; }

        /// <summary>Whether only the owner may write the state.</summary>
        public bool IsRefused { get; set; }

        public bool IsInMemory { get; set; } = true;

        public bool IsReported { get; set; }

        public Func<Task>? ReadAgain { get; set; }
    }
}

/// <summary>A state of an activation. Its object can't name it, because a decorator may pass a copy with each call.</summary>
internal readonly record struct GuardedState(GuardedRaftGrainStorage Storage, string Name);
