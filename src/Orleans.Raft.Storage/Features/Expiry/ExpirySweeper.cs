using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>Runs a <see cref="GroupExpirySweep"/> for each expiry in each group, and guesses the time for them.</summary>
internal sealed partial class ExpirySweeper(
    IFeatureHost host,
    ExpiryPeers peers,
    Deferred<IEnumerable<StateExpiry>> providers,
    Deferred<SweepContext> context,
    IOptions<RaftOptions> options,
    [FromKeyedServices(typeof(ExpirySweeper))] SummarizingLogger logger
) : WorkQueue(host, logger, Rules)
{
    // The deletions that a silo has under way, which fill the groups' batches. The turns share them.
    private const int MaxDeletions = 1024;

    private static readonly WorkRules Rules = new("expiry", TimeSpan.FromSeconds(1))
    {
        Yields = true,
        PostponedLevel = LogLevel.Warning,
    };

    private static readonly TimeSpan MaxClockError = TimeSpan.FromMinutes(1);

    private (string? Pause, bool IsClockWrong) _logged;

    private StateExpiry[] Providers => field ??= [.. providers.Value.Where(static one => one.All is not [])];

    private SweepContext Context => context.Value;

    /// <inheritdoc/>
    public override void Participate(ISiloLifecycle observer)
    {
        Host.Peers.Answer(PeerRequest.QuestionOneofCase.Expiry, async request => new PeerAnswer
        {
            Expiry = await peers.AnswerAsync(request.Expiry),
        });
        base.Participate(observer);
    }

    protected override bool OnStart()
    {
        if (Providers is [] || Context.Services.Pause is null)
        {
            return false;
        }

        Context.Services.Metrics.Show(
            () => Context.Pause.Reason is not null,
            () => Tasks.Cast<GroupExpirySweep>().Select(static sweep => sweep.Lag).DefaultIfEmpty().Max()
        );
        return true;
    }

    protected override bool Covers(RaftGroupId group) =>
        Array.Exists(Providers, one => one.Provider == group.Name) && Context.Pause.Reason is null;

    protected override GroupTask[] CreateTasks(LocalReplica replica)
    {
        var provider = Providers.Single(one => one.Provider == replica.Group.Name);
        var group = Host.Groups.GetGroup(provider.Provider, replica.Group.Index);
        return [.. provider.All.Select(expiry => new GroupExpirySweep(Context, provider, expiry, replica, group))];
    }

    protected override async ValueTask<bool> BeginRoundAsync(CancellationToken cancellationToken)
    {
        // Most of each group's queue stays free for the grains.
        var sweeps = Tasks.Length;
        var waiting = options.Value.MaxWaitingRequests;
        var pageRows = Math.Clamp(waiting / 4, 1, MaxDeletions / Math.Clamp(sweeps, 1, Rules.Turns));
        var now = sweeps == 0 ? null : await Context.Services.Clock.GuessAsync(cancellationToken);
        LogChanges(Context.Pause.Reason, now?.ErrorOf(Host.Time.GetUtcNow()));
        if (now is { } bounds)
        {
            Context.Round = new(bounds, pageRows);
        }

        return now is not null;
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
            LogClockWrong(Host.Silo, clockError!.Value);
        }

        _logged = (pause, isClockWrong);
    }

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
