using System.Reflection;
using System.Runtime.CompilerServices;

namespace Orleans.Raft.Testing;

/// <summary>Ends single activations as the loss of their silo would.</summary>
/// <remarks>
/// Running code can't be stopped, and an exception would run the grain's catch blocks, which a crash does not. So the
/// writes and calls of a crashed activation never return. The <see cref="CallMonitor"/> fails its callers meanwhile, which
/// lets Orleans deactivate it. Its instance is replaced before that, so that Orleans finds no OnDeactivateAsync to call.
/// </remarks>
internal static class Crashes
{
    /// <summary>A call that does not wait for its write answers within this, and so before a crash.</summary>
    public static readonly TimeSpan AnswerTime = TimeSpan.FromMilliseconds(100);

    // An event-sourced state would wait at its deactivation for the write that never returns.
    private static readonly TimeSpan DeactivationTime = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LongestEnd = TimeSpan.FromSeconds(5);

    private static readonly ConditionalWeakTable<IGrainContext, TaskCompletionSource> Signals = [];
    private static readonly MethodInfo? SetInstance = typeof(Silo)
        .Assembly.GetType("Orleans.Runtime.ActivationData")
        ?.GetProperty(nameof(IGrainContext.GrainInstance))
        ?.SetMethod;

    /// <summary>For the check of Orleans' internals.</summary>
    public static IEnumerable<string> FindDifferences() =>
        SetInstance is null ? ["ActivationData.GrainInstance can't be set"] : [];

    /// <summary>Completes when an activation crashes.</summary>
    public static Task Of(IGrainContext activation) => SignalOf(activation).Task;

    /// <summary>Crashes an activation. The pool of a stateless worker is only deactivated.</summary>
    public static async Task CrashAsync(IGrainContext activation)
    {
        using var limit = new CancellationTokenSource(DeactivationTime, Waits.Time);
        var token = limit.Token;
        var reason = new DeactivationReason(DeactivationReasonCode.ApplicationRequested, "The test crashes it.");
        if (SetInstance?.DeclaringType!.IsInstanceOfType(activation) ?? activation.GrainInstance is not null)
        {
            // In one turn, and before the running calls end, so that no further call meets the replaced instance.
            activation.Scheduler.QueueAction(() =>
            {
                SetInstance?.Invoke(activation, [new object()]);
                activation.Deactivate(reason, token);
            });
            SignalOf(activation).TrySetResult();
        }
        else
        {
            activation.Deactivate(reason, CancellationToken.None);
        }

        await activation.Deactivated.ConfigureAwait(false);
    }

    /// <summary>Returns only if the activation has not crashed. It throws if Orleans can't end a crashed one otherwise.</summary>
    public static async Task HaltAsync(IGrainContext? activation)
    {
        if (activation is not null && Signals.TryGetValue(activation, out var signal) && signal.Task.IsCompleted)
        {
            if (!await activation.Deactivated.CompletesWithinAsync(LongestEnd, Waits.Time, CancellationToken.None))
            {
                throw ErrorOf(activation);
            }

            await new TaskCompletionSource().Task;
        }
    }

    /// <summary>What the callers of a crashed activation get.</summary>
    public static SiloUnavailableException ErrorOf(IGrainContext activation) =>
        new($"The test has crashed the grain {activation.GrainId}.");

    private static TaskCompletionSource SignalOf(IGrainContext activation) =>
        Signals.GetOrAdd(activation, static _ => new TaskCompletionSource(
            TaskCreationOptions.RunContinuationsAsynchronously
        ));
}
