using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Tells the person who starts a silo if its data is in the default directory, and when the silo is ready.
/// </summary>
internal sealed partial class StartReport(IServiceProvider services) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan BetweenLooks = TimeSpan.FromMilliseconds(200);

    // Resolved on first use, since lifecycle participants are created before the options are validated.
    private RaftSiloSettings Settings => services.GetRequiredService<RaftSiloSettings>();

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle)
    {
        var work = new BackgroundWork(SiloTime.Of(services));
        lifecycle.Subscribe(nameof(StartReport), SiloStages.ReportDirectory, _ =>
        {
            CheckDirectory();
            return Task.CompletedTask;
        });
        work.RunFrom(lifecycle, nameof(StartReport), ServiceLifecycleStage.Active, () =>
            ReportReadyAsync(work.Stopping)
        );
    }

    private void CheckDirectory()
    {
        if (Settings.IsInMemory)
        {
            return;
        }

        var own = new DirectoryInfo(Path.TrimEndingDirectorySeparator(Settings.FullDirectory));
        if (!Settings.HasConfiguredDirectory && services.GetService<IHostEnvironment>()?.IsDevelopment() is not true)
        {
            LogDefaultDirectory(Settings.Logger, own.FullName);
        }

        if (own.Parent is not { Name: RaftSettings.DataRoot } root)
        {
            return;
        }

        try
        {
            var file = Path.Combine(root.FullName, ".gitignore");
            if (!File.Exists(file))
            {
                root.Create();
                File.WriteAllText(file, "*\n");
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // The parent folder may be closed to this silo. Opening the stores reports what matters.
            LogParentClosed(Settings.Logger, own.FullName, exception.Message);
        }
    }

    private async Task ReportReadyAsync(CancellationToken stopping)
    {
        var raft = services.GetRequiredService<LocalRaft>();
        while (!stopping.IsCancellationRequested)
        {
            if (
                raft.Opened is { Progress.Waiting: null } silo
                && silo.Groups.Replicas.All(static replica => !replica.Leader.IsNone)
                && services.GetServices<IServiceGate>().All(static gate => gate.Closure is null)
            )
            {
                LogReady(Settings.Logger, Settings.Silo, silo.Groups.Replicas.Count(), silo.Groups.Count);
                return;
            }

            await Task.Delay(BetweenLooks, raft.Time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.SiloReady,
        Level = LogLevel.Information,
        Message = "Raft on {Silo} is ready. It has a replica of {Replicas} of the {Groups} groups, and each knows its leader."
    )]
    private static partial void LogReady(ILogger logger, string silo, int replicas, int groups);

    [LoggerMessage(
        EventId = (int)RaftEvent.DefaultDirectory,
        Level = LogLevel.Warning,
        Message = "RaftOptions.DataDirectory is not set, so this silo's data is in {Directory}. In another working "
            + "directory, it would start empty. Set that option (Orleans:Raft:DataDirectory) to an "
            + "absolute path on a persistent volume."
    )]
    private static partial void LogDefaultDirectory(ILogger logger, string directory);

    [LoggerMessage(
        EventId = (int)RaftEvent.ParentClosed,
        Level = LogLevel.Debug,
        Message = "The folder above {Directory} can't be read or written: {Reason}"
    )]
    private static partial void LogParentClosed(ILogger logger, string directory, string reason);
}
