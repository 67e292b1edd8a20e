using Orleans.Configuration;
using Orleans.Serialization.Invocation;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Shows <see cref="FailedChanges"/> where each call of a grain begins and ends, and which call's code is running. A timer's
/// tick is a call too. This is the outermost filter, so that a write of another filter belongs to the call.
/// </summary>
/// <param name="next">
/// Is not registered by itself, because each registered filter adds an async method to every call of the silo.
/// </param>
internal sealed class FailedWriteFilter(IIncomingGrainCallFilter next) : IIncomingGrainCallFilter
{
    private static readonly AsyncLocal<Call?> Flow = new();

    /// <summary>The call whose code is running; null during an activation or deactivation.</summary>
    public static Call? CurrentCall => Flow.Value;

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) =>
        context.TargetContext is SystemTarget
        || context.TargetId.IsClient()
        || context.Grain.GetType().Assembly == typeof(RaftOptions).Assembly
            ? context.Invoke()
            : InvokeAsync(context);

    private async Task InvokeAsync(IIncomingGrainCallContext context)
    {
        var call = new Call(context.TargetId) { Context = context };
        if (
            context.Request.GetInterfaceType() == typeof(IAsyncEnumerableGrainExtension)
            && context.Request.GetArgument(0) is Guid enumeration
        )
        {
            call.Enumeration = enumeration;
        }

        Flow.Value = call;
        var changes = FailedChanges.Of(context.TargetContext);
        await changes.EndStartAsync();
        var running = changes.BeginCall(call);
        var continues = false;
        try
        {
            await next.Invoke(context);
            continues =
                call.Enumeration is not null
                && context.Response is { Exception: null, Result: ValueTuple<EnumerationResult, object> step }
                && step.Item1 is EnumerationResult.Heartbeat or EnumerationResult.Element or EnumerationResult.Batch;
        }
        finally
        {
            changes.EndCall(running, continues);
            call.Context = null;
        }
    }

    /// <summary>A call of a method, which a filter may invoke more than once.</summary>
    internal sealed class Call(GrainId grain)
    {
        public GrainId Grain => grain;

        /// <summary>
        /// The id of an enumeration of a method that returns <see cref="IAsyncEnumerable{T}"/>. Orleans runs that in
        /// several calls of an extension, and between them. Together they count as one call.
        /// </summary>
        public Guid? Enumeration { get; set; }

        /// <summary>Null after the call, because the tasks that it has started keep this object.</summary>
        public IIncomingGrainCallContext? Context { get; set; }

        /// <summary>An object that stays the same until the method returns the next time.</summary>
        public object? MarkInvocation()
        {
            if (Enumeration is not null)
            {
                return null;
            }

            // All methods without a result share one response.
            if (Context?.Response == Response.Completed)
            {
                Context.Response = new CompletedResponse();
            }

            return Context?.Response;
        }

        public override bool Equals(object? obj) =>
            ReferenceEquals(this, obj) || (Enumeration is not null && Enumeration == (obj as Call)?.Enumeration);

        public override int GetHashCode() => Grain.GetHashCode();
    }
}
