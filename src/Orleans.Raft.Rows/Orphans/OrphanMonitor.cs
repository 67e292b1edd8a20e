using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Metadata;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Reports reminders, durable jobs and subscriptions whose grain class has been removed. None of them is stored by
/// grain type, so a count reads them all. Only the leader of the control group counts, under the <see cref="Pacer"/>:
/// when a class has become removed, and otherwise rarely, for orphans that a restore or an import has brought.
/// </summary>
internal sealed partial class OrphanMonitor(IServiceProvider services, GrainClasses classes)
    : IHealthFindings,
        ILifecycleParticipant<ISiloLifecycle>
{
    private const int MostFindings = 10;
    private const int StepItems = 1024;

    // While there are orphans, which the application may delete itself, counting takes up to a hundredth of the time.
    private const int RepeatFactor = 100;

    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan LongestPause = TimeSpan.FromHours(6);

    private volatile ConcurrentDictionary<(OrphanKind Kind, GrainType Type), long> _counts = [];
    private volatile bool _isOutdated;
    private TimeSpan _countedAt;
    private TimeSpan _pause = LongestPause;

    private IFeatureHost Host => field ??= services.GetRequiredService<IFeatureHost>();

    /// <summary>Adds the watch, once.</summary>
    public static IServiceCollection AddTo(IServiceCollection services) =>
        services.Any(static service => service.ServiceType == typeof(OrphanMonitor))
            ? services
            : services
                .AddSingleton<GrainClasses>()
                .AddSingleton<OrphanMonitor>()
                .AddSingleton<IHealthFindings>(static one => one.GetRequiredService<OrphanMonitor>())
                .AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static one =>
                    one.GetRequiredService<OrphanMonitor>()
                );

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        // Simulated silos have no manifest.
        if (services.GetService<IClusterManifestProvider>() is not null)
        {
            var work = new BackgroundWork(SiloTime.Of(services));

            // Separate loops, because silos also come and go during a long count.
            work.RunFrom(observer, nameof(OrphanMonitor), ServiceLifecycleStage.Active, () =>
                Task.WhenAll(
                    RepeatAsync(_ => Task.FromResult(classes.Look()), work.Stopping),
                    RepeatAsync(CountIfDueAsync, work.Stopping)
                )
            );
        }
    }

    /// <inheritdoc/>
    public IEnumerable<Finding> Find() =>
        _counts.IsEmpty || !Host.LeadsControlGroup || classes.Look() is not { } view
            ? []
            : _counts
                .ToArray()
                .Where(one => view.IsRemoved(one.Key.Type))
                .OrderByDescending(static one => one.Value)
                .Take(MostFindings)
                .Select(static one =>
                    Finding.Degraded(
                        $"No silo has a class for the grain type {one.Key.Type}, which still has "
                            + $"{MessageText.Count(one.Value, one.Key.Kind.Noun)}.",
                        one.Key.Kind.RemedyOf(ArgumentOf($"{one.Key.Type}"))
                    )
                );

    /// <summary>Ends the findings about a type whose items have been deleted, and lets the next round count again.</summary>
    /// <returns>True, as the answer to the silo that has deleted them.</returns>
    public bool OnDeleted(string kind, GrainType type)
    {
        var counts = _counts;
        foreach (var key in counts.Keys.Where(key => key.Kind.Name == kind && key.Type == type))
        {
            counts.TryRemove(key, out _);
        }

        return _isOutdated = true;
    }

    // The name of a generic type has a backtick, which a shell would interpret.
    private static string ArgumentOf(string type) =>
        PlainWord().IsMatch(type) ? type.Replace("`", "\\`", StringComparison.Ordinal) : "TYPE";

    [GeneratedRegex(@"^\w[\w./:+`-]*\z")]
    private static partial Regex PlainWord();

    private async Task RepeatAsync(Func<CancellationToken, Task> round, CancellationToken stopping)
    {
        classes.Look();
        await RoundLoop.RunAsync(LookInterval, SiloTime.Of(services), round, LogFailed, stopping);
    }

    private void LogFailed(Exception exception) =>
        RoundLoop.LogFailed(
            services.GetRequiredService<ILogger<OrphanMonitor>>(),
            Host.Silo,
            "the search for reminders, jobs and subscriptions of removed grain classes",
            exception
        );

    private async Task CountIfDueAsync(CancellationToken cancellationToken)
    {
        var view = classes.Look();
        if (
            !Host.IsOpen
            || !Host.LeadsControlGroup
            || !(_isOutdated || view.Now - _countedAt >= _pause || view.HasRemovalSince(_countedAt))
        )
        {
            return;
        }

        _isOutdated = false;
        _countedAt = view.Now;
        var isComplete = false;
        try
        {
            _counts = await CountAsync(view, cancellationToken);
            isComplete = true;
        }
        finally
        {
            var took = classes.Look().Now - view.Now;
            _pause = isComplete && _counts.IsEmpty ? LongestPause : ShortestPause + (RepeatFactor * took);
        }
    }

    private async Task<ConcurrentDictionary<(OrphanKind, GrainType), long>> CountAsync(
        GrainClasses.View view,
        CancellationToken cancellationToken
    )
    {
        Pacer.EnterBackground();
        var all = new Dictionary<(OrphanKind Kind, GrainType Type), long>();
        foreach (var source in services.GetServices<IOrphanSource>())
        {
            var began = Host.Time.GetTimestamp();
            await foreach (var step in source.ReadAsync(cancellationToken).Chunk(StepItems))
            {
                foreach (var (type, count) in step.CountBy(static item => item.Type))
                {
                    var key = (source.Kind, GrainClasses.DefinitionOf(type));
                    all[key] = all.GetValueOrDefault(key) + count;
                }

                await Host.Pacer.RestAsync(Host.Time.GetElapsedTime(began), cancellationToken);
                began = Host.Time.GetTimestamp();
            }
        }

        return new(all.Where(one => view.IsRemoved(one.Key.Type)));
    }
}
