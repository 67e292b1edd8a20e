using Microsoft.Extensions.Hosting;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Lets a process end normally that is told to stop while its silo waits for the voters.
/// <para>
/// A host has no way to give up its start but to throw, and few programs catch that around <c>RunAsync</c>. The runtime
/// would then abort the process and write a dump, for what an orchestrator does routinely. So if this very exception is
/// not caught, the process exits instead. The host has been disposed by then. A program that catches it is not affected.
/// </para>
/// </summary>
internal static class InterruptedStart
{
    /// <summary>The exception that ends a start. A start that has timed out remains a failure.</summary>
    public static OperationCanceledException Create(
        string message,
        IHostApplicationLifetime? lifetime,
        CancellationToken token
    )
    {
        if (lifetime is not { ApplicationStopping.IsCancellationRequested: true })
        {
            return new(message, token);
        }

        var cancellation = new StoppedException(message, token);
        AppDomain.CurrentDomain.UnhandledException += (_, unhandled) =>
        {
            if (ReferenceEquals(unhandled.ExceptionObject, cancellation))
            {
                Environment.Exit(Environment.ExitCode);
            }
        };
        return cancellation;
    }

    // The host and Orleans log whatever ends a start. A stack trace would make a requested stop look like a crash.
    private sealed class StoppedException(string message, CancellationToken token)
        : OperationCanceledException(message, token)
    {
        public override string ToString() => Message;
    }
}
