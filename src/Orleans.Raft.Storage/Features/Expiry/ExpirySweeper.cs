using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>
/// Runs a <see cref="GroupExpirySweep"/> for each expiry in each group that this silo leads. A sweep reads only local rows
/// until something is due, so idle groups keep sleeping.
/// </summary>
internal sealed partial class ExpirySweeper(IServiceProvider services, IFeatureHost raft)
    : ILifecycleParticipant<ISiloLifecycle>
{
    // The deletions that a silo has under way, which fill the groups' batches. Up to four sweeps share them.
    private const int MaxDeletions = 1024;
    private const int MaxTurns = 4;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxClockError = TimeSpan.FromMinutes(1);

    private readonly BackgroundWork _work = new(raft.Time);
    private readonly ILogger _logger = services.GetSummarizedLog<ExpirySweeper>();
    private volatile Dictionary<(Replica Replica, LocalIndex Expiry), GroupExpirySweep> _sweeps = [];
    private (string? Pause, bool IsClockWrong) _logged;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        var peers = services.GetRequiredService<ExpiryPeers>();
        raft.Peers.Answer(PeerRequest.QuestionOneofCase.Expiry, async request => new PeerAnswer
        {
            Expiry = await peers.AnswerAsync(request.Expiry),
        });
        _work.RunFrom(observer, nameof(GroupExpirySweep), ServiceLifecycleStage.Active, RunAsync);
    }

    private StateExpiry[] Providers =>
        field ??= [.. services.GetServices<StateExpiry>().Where(static one => one.All is not [])];

    private async Task RunAsync()
    {
        if (Providers is [] || services.GetRequiredService<ExpiryServices>() is not { Pause: { } pause } shared)
        {
            return;
        }

        // Most of each group's queue stays free for the grains.
        var waiting = services.GetRequiredService<IOptions<RaftOptions>>().Value.MaxWaitingRequests;
        var context = new SweepContext(
            shared,
            pause,
            services.GetRequiredService<ExpiryPeers>(),
            new SemaphoreSlim(MaxTurns),
            () => Math.Clamp(waiting / 4, 1, MaxDeletions / Math.Clamp(_sweeps.Count, 1, MaxTurns)),
            _logger
        );
        shared.Metrics.Show(
            () => pause.Reason is not null,
            () => _sweeps.Values.Select(static sweep => sweep.Lag).DefaultIfEmpty().Max()
        );
        Pacer.EnterBackground();
        await RoundLoop.RunAsync(
            Interval,
            raft.Time,
            token => StartSweepsAsync(context, token),
            LogFailed,
            _work.Stopping
        );
        await Task.WhenAll(_sweeps.Values.Select(static sweep => sweep.Running));
    }

    private async Task StartSweepsAsync(SweepContext context, CancellationToken cancellationToken)
    {
        var pause = context.Pause.Reason;
        var sweeps = new Dictionary<(Replica, LocalIndex), GroupExpirySweep>();
        foreach (var replica in pause is null ? raft.Leaders : [])
        {
            var provider = Array.Find(Providers, one => one.Provider == replica.Group.Name);
            foreach (var expiry in provider?.All ?? [])
            {
                sweeps[(replica, expiry)] = _sweeps.GetValueOrDefault((replica, expiry))
                    ?? new GroupExpirySweep(
                        context,
                        provider!,
                        expiry,
                        replica,
                        raft.Groups.GetGroup(replica.Group.Name, replica.Group.Index),
                        raft.Pacer
                    );
            }
        }

        _sweeps = sweeps;
        var now = sweeps.Count == 0 ? null : await context.Services.Clock.GuessAsync(cancellationToken);
        LogChanges(pause, now?.ErrorOf(raft.Time.GetUtcNow()));
        if (now is { } bounds)
        {
            // Nothing waits for the sweeps, because one group may hang or have much to do.
            foreach (var sweep in sweeps.Values)
            {
                sweep.Continue(bounds, cancellationToken);
            }
        }
    }

    private void LogChanges(string? pause, TimeSpan? clockError)
    {
        if (pause is not null && pause != _logged.Pause)
        {
            LogPaused(pause, Remedies.ExpiryPaused());
        }

        var isClockWrong = clockError is { } error ? error.Duration() > MaxClockError : _logged.IsClockWrong;
        if (isClockWrong && !_logged.IsClockWrong)
        {
            LogClockWrong(raft.Silo, clockError!.Value);
        }

        _logged = (pause, isClockWrong);
    }

    [LoggerMessage(1, LogLevel.Error, "The search for expired states has failed and will be retried")]
    private partial void LogFailed(Exception exception);

    [LoggerMessage(2, LogLevel.Warning, "Expiry is paused, because {Reason}. {Remedy}")]
    private partial void LogPaused(string reason, Remedy remedy);

    [LoggerMessage(
        3,
        LogLevel.Warning,
        "The clock of the silo {Silo} differs from that of most silos by {Error}. States expire by the time of the "
            + "majority. Check the machine's time synchronization"
    )]
    private partial void LogClockWrong(string silo, TimeSpan error);
}
