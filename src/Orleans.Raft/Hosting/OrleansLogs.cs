using System.Collections.Concurrent;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Summarizes the warnings that Orleans itself repeats during an outage. It logs a stack for each message that fails,
/// each retry and each failed call of a storage. So this stands in front of the silo's logger factory, and gives
/// Orleans' categories a <see cref="SummarizingLogger"/>. Errors of the application, and changes of membership, pass.
/// </summary>
internal sealed class OrleansLogs(ILoggerFactory inner) : ILoggerFactory
{
    private static readonly string[] Subjects = ["{OriginalFormat}", "ProviderName", "StateName", "PipelineName"];

    private readonly ConcurrentDictionary<string, SummarizingLogger> _loggers = new();

    /// <summary>Wraps the registered factory. One that is registered later replaces both.</summary>
    public static void AddTo(IServiceCollection services)
    {
        var key = typeof(OrleansLogs);
        var own = services
            .AddLogging()
            .Last(static one => one.ServiceType == typeof(ILoggerFactory) && !one.IsKeyedService);

        // The container still creates the inner factory, and disposes it if it did before.
        services.Add(
            own switch
            {
                { ImplementationInstance: { } instance } => new(own.ServiceType, key, instance),
                { ImplementationFactory: { } create } => new(
                    own.ServiceType,
                    key,
                    (provider, _) => create(provider),
                    own.Lifetime
                ),
                _ => new(own.ServiceType, key, own.ImplementationType!, own.Lifetime),
            }
        );
        services[services.IndexOf(own)] = ServiceDescriptor.Singleton<ILoggerFactory>(provider => new OrleansLogs(
            provider.GetRequiredKeyedService<ILoggerFactory>(key)
        ));
    }

    /// <inheritdoc/>
    public ILogger CreateLogger(string categoryName) =>
        categoryName.Split('.') switch
        {
            // Orleans logs a failed call of a storage under the storage's class.
            ["Orleans", "Raft", .., var last] when last.EndsWith("Storage", StringComparison.Ordinal) => Summarized(
                categoryName,
                static (id, _) =>
                    (ErrorCode)id.Id
                        is ErrorCode.StorageProvider_ReadFailed
                            or ErrorCode.StorageProvider_WriteFailed
                            or ErrorCode.StorageProvider_DeleteFailed
            ),
            ["Orleans", not "Raft", ..] and not [.., "MembershipTableManager"] => Summarized(
                categoryName,
                mayRepeat: null
            ),
            ["Polly"] => Summarized(categoryName, mayRepeat: null),
            _ => inner.CreateLogger(categoryName),
        };

    /// <inheritdoc/>
    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (var logger in _loggers.Values)
        {
            logger.Dispose();
        }
    }

    private static bool IsOfOutage(Exception? exception) =>
        exception is null or TimeoutException or OperationCanceledException or SocketException or IOException
        || (exception is AggregateException several && several.InnerExceptions.All(IsOfOutage))
        || exception.GetType().Namespace?.Split('.') is ["Orleans", ..];

    private SummarizingLogger Summarized(string category, Func<EventId, LogLevel, bool>? mayRepeat) =>
        _loggers.GetOrAdd(category, _ => new(inner.CreateLogger(category), Platform.Current.Time, Subjects, mayRepeat)
            {
                TellsErrorsApart = true,
                // Orleans retries with Polly, and so may the application.
                Covers = (subject, exception) =>
                    IsOfOutage(exception)
                    && (
                        category is not "Polly"
                        || subject.Split('\n').Any(static one => one.StartsWith("Orleans.", StringComparison.Ordinal))
                    ),
            });
}
