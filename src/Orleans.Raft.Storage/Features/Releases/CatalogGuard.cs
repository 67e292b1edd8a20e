using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Guards the classes in streams and journals on a silo that has no Raft grain storage
/// (docs/safety/states.md#unlisted-kinds).
/// </summary>
/// <remarks>
/// Such a silo has no provider whose history could have the <see cref="UnlistedKinds"/>, so it keeps their layouts in
/// the cluster's catalog. It compares them at its start if the catalog answers. In any case it compares and records
/// them once it is active, or at least before it delivers an event or reads a journal, and stops if its release is
/// refused.
/// </remarks>
internal sealed partial class CatalogGuard(Release release, IFeatureHost host, GuardedSilo silo, ILogger logger)
    : IStoredClasses,
        ILifecycleParticipant<ISiloLifecycle>
{
    private readonly KindMetadataStore _metadata = new(host);
    private readonly Lock _lock = new();

    private bool _isNeeded;

    // All callers share one attempt, whose result is the refusal. After a failure, the next caller begins another.
    private Task<string?>? _attempt;

    private LayoutRecorder Recorder => field ??= new(release, ChangeAsync, logger);

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        observer.Subscribe(nameof(CatalogGuard), SiloStages.CheckRelease, silo.Quiet(CheckAtStartAsync), stopping =>
            _isNeeded ? Recorder.FinishAsync(stopping) : Task.CompletedTask
        );
        observer.Subscribe(nameof(CatalogGuard), ServiceLifecycleStage.Active, starting =>
        {
            _ = RecordEarlyAsync();
            return Task.CompletedTask;
        });
    }

    /// <exception cref="OrleansConfigurationException">The release is refused.</exception>
    public async Task CheckAtStartAsync(CancellationToken cancellationToken)
    {
        _isNeeded = ReleaseGuard.FindsClasses(release, logger);
        if (!_isNeeded)
        {
            return;
        }

        using var timeout = new CancellationTokenSource(ReleaseGuard.StartLimit, host.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            if (!await ReleaseGuard.MayReadCatalogAsync(host, either.Token))
            {
                return;
            }

            var check = await CheckAsync((await _metadata.ReadAsync(either.Token)).History);
            if (check.Refusal is { } refusal)
            {
                throw new OrleansConfigurationException(Explain(refusal));
            }
        }
        catch (Exception exception)
            when (ReleaseGuard.IsTemporary(exception) && !cancellationToken.IsCancellationRequested)
        {
            LogPostponed(exception);
        }
    }

    /// <inheritdoc/>
    public void RecordEvents(ReadOnlyMemory<byte> events)
    {
        if (_isNeeded)
        {
            Recorder.RecordEventsSoon(events);
        }
    }

    /// <inheritdoc/>
    public async ValueTask PassAsync(CancellationToken cancellationToken)
    {
        if (_isNeeded && await AttemptAsync().WaitAsync(cancellationToken) is { } reason)
        {
            throw new RaftException(reason);
        }
    }

    private static string Explain(string refusal) =>
        "This release would misread stored events or durable collections, so the silo does not run. It has no Raft "
        + "grain storage, and takes its RaftGrainStorageOptions from "
        + $"services.Configure<RaftGrainStorageOptions>, without a name.{Environment.NewLine}{refusal}";

    // A silo that recorded its release only after a newer one would look like a rollback.
    private async Task RecordEarlyAsync()
    {
        try
        {
            if (_isNeeded)
            {
                await AttemptAsync();
            }
        }
        catch (Exception exception)
        {
            // The first read tries again, and reports the error to its caller.
            LogPostponed(exception);
        }
    }

    private Task<string?> AttemptAsync()
    {
        lock (_lock)
        {
            if (_attempt is null or { IsFaulted: true } or { IsCanceled: true })
            {
                _attempt = RecordAsync();
            }

            return _attempt;
        }
    }

    private async Task<string?> RecordAsync()
    {
        var found = await ChangeCatalogAsync(static now => now);
        while (true)
        {
            var history = found.History;
            var check = await CheckAsync(history);
            if (check.Refusal is { } refusal)
            {
                var reason = Explain(refusal);
                LogStopping(reason);
                silo.Stop();
                return reason;
            }

            if (ReferenceEquals(check.History, history))
            {
                return null;
            }

            // If another silo has changed the layouts meanwhile, the next round checks those.
            var before = found.Layouts;
            found = await ChangeCatalogAsync(now => now.Layouts == before ? now.With(check.History) : now);
            check.Remarks.ForEach(LogRemark);
        }
    }

    // A silo that restarts with the layouts that have started last is not refused.
    private async Task<ReleaseCheck> CheckAsync(ReleaseHistory history)
    {
        var check = new ReleaseCheck(history);
        await release.CheckUnlistedAsync(check, isRunning: true);
        return check;
    }

    private async Task ChangeAsync(Func<ReleaseHistory, ReleaseHistory> change)
    {
        await PassAsync(CancellationToken.None);
        await ChangeCatalogAsync(now => now.With(change(now.History)));
    }

    private async Task<KindMetadata> ChangeCatalogAsync(Func<KindMetadata, KindMetadata> change)
    {
        try
        {
            return (await _metadata.ChangeAsync(change, CancellationToken.None)).Metadata;
        }
        catch (OutcomeUnknownException exception)
        {
            // The caller's own work has not begun.
            throw new RaftUnavailableException("The layouts of this release could not be recorded.", exception);
        }
    }

    [LoggerMessage(1, LogLevel.Critical, "{Reason}")]
    private partial void LogStopping(string reason);

    [LoggerMessage(12, LogLevel.Warning, "{Remark}")]
    private partial void LogRemark(string remark);

    [LoggerMessage(13, LogLevel.Debug, "The classes of events and durable collections will be checked later.")]
    private partial void LogPostponed(Exception exception);
}
