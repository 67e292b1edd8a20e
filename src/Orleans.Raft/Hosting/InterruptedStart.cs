using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Orleans.Hosting;

/// <summary>
/// Lets a process end normally that is told to stop while its silo starts.
/// <para>
/// A host has no way to give up its start but to throw, and few programs catch that around <c>RunAsync</c>. The runtime
/// would then abort the process and write a dump, for what an orchestrator does routinely. So if the cancellation of the
/// start is not caught, the process exits instead. A program that catches it is not affected.
/// </para>
/// </summary>
internal sealed class InterruptedStart(IHostApplicationLifetime? lifetime = null)
    : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Adds it to a silo, once.</summary>
    public static void AddTo(IServiceCollection services) =>
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, InterruptedStart>()
        );

    /// <summary>The exception that ends a start. A start that has timed out remains a failure.</summary>
    public static OperationCanceledException Create(
        string message,
        IHostApplicationLifetime? lifetime,
        CancellationToken token
    ) =>
        lifetime is { ApplicationStopping.IsCancellationRequested: true }
            ? new StoppedException(message, token)
            : new OperationCanceledException(message, token);

    /// <summary>Makes a stage of the start that may wait end without a stack trace if the host is told to stop.</summary>
    public static Func<CancellationToken, Task> Quiet(Func<CancellationToken, Task> stage, IServiceProvider services) =>
        async token =>
        {
            var host = services.GetService<IHostApplicationLifetime>();
            try
            {
                await stage(token);
            }
            catch (OperationCanceledException) when (host is { ApplicationStopping.IsCancellationRequested: true })
            {
                throw new StoppedException("The start was ended, because the host was told to stop.", token);
            }
        };

    /// <summary>The signal may come in any stage, also in those of Orleans and of the application.</summary>
    public void Participate(ISiloLifecycle observer)
    {
        if (lifetime is not null)
        {
            AppDomain.CurrentDomain.UnhandledException += ExitIfStopped;
            lifetime.ApplicationStarted.Register(() => AppDomain.CurrentDomain.UnhandledException -= ExitIfStopped);
        }
    }

    private void ExitIfStopped(object sender, UnhandledExceptionEventArgs unhandled)
    {
        if (
            lifetime!.ApplicationStopping.IsCancellationRequested
            && unhandled.ExceptionObject
                is Exception ended
                    and (OperationCanceledException or OrleansLifecycleCanceledException)
            && ended.StackTrace?.Contains("Host.StartAsync(", StringComparison.Ordinal) is true
        )
        {
            Environment.Exit(Environment.ExitCode);
        }
    }

    // The host and Orleans log whatever ends a start. A stack trace would make a requested stop look like a crash.
    private sealed class StoppedException(string message, CancellationToken token)
        : OperationCanceledException(message, token)
    {
        public override string ToString() => Message;
    }
}
