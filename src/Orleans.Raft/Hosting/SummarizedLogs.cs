using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>Gives a silo one <see cref="SummarizingLogger"/> for each category that needs one.</summary>
internal static class SummarizedLogs
{
    /// <summary>Registers the logger of a category, once. The category has the type's name, unless one is given.</summary>
    public static void AddSummarizedLog<TCategory>(
        this IServiceCollection services,
        string[] subjects,
        Func<EventId, LogLevel, bool>? mayRepeat = null,
        string? category = null
    ) =>
        services.TryAddKeyedSingleton(typeof(TCategory), (provider, _) =>
            new SummarizingLogger(
                category is null
                    ? provider.GetRequiredService<ILogger<TCategory>>()
                    : provider.GetRequiredService<ILoggerFactory>().CreateLogger(category),
                SiloTime.Of(provider),
                subjects,
                mayRepeat
            )
        );

    /// <summary>The logger that was registered for a category.</summary>
    public static ILogger GetSummarizedLog<TCategory>(this IServiceProvider services) =>
        services.GetRequiredKeyedService<SummarizingLogger>(typeof(TCategory));
}
