using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Keeps a release of the application from running if it would lose or misread states (docs/safety/states.md#layouts).
/// </summary>
/// <remarks>
/// <para>
/// A serializer reports no error if a class has changed so that a stored value goes into the wrong member, or into
/// none. The grain's next write then destroys the value. So each release records how it stores its states in the
/// provider's <see cref="ReleaseHistory"/>, and a silo runs the <see cref="ClusterCheck"/> before it becomes active.
/// </para>
/// <para>
/// The history is in a group, which may have no majority while its silos start one after another. The start does not
/// wait for that. The silo then checks once the group answers, and stops if it is refused. Unless its own replica shows
/// that its release has run before, one <see cref="ReleaseGate"/> holds reads back until then, and another holds writes
/// back until the release is recorded. That happens when its silo is active, so one that is refused leaves no trace.
/// </para>
/// </remarks>
internal sealed partial class ReleaseGuard(
    Release release,
    ClusterCheck cluster,
    PayloadGuard payloads,
    HistoryStore store,
    IFeatureHost host,
    GuardedSilo silo,
    ILogger logger
) : ILifecycleParticipant<ISiloLifecycle>, IServiceGate
{
    public static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan LocalLimit = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly Backoff Retries = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(5));

    private bool _isNeeded;
    private string? _lastError;
    private volatile bool _isActive;

    // The check has failed although the group's silos run.
    private volatile bool _isInDoubt;

    private string Provider => release.Provider;

    private StateSerializers Serializers => release.Serializers;

    /// <inheritdoc/>
    /// <remarks>
    /// A silo that may yet be refused is not ready, or a rolling deployment would go on to stop the next one.
    /// </remarks>
    public (string Reason, Remedy Remedy)? Closure =>
        (_isInDoubt || cluster.HasSearched) && !Serializers.Gate.IsOpen
            ? (
                $"It reads no state of '{Provider}' until it has compared its state classes with those of "
                    + "earlier releases.",
                Remedies.NotReady(host.Silo)
            )
            : null;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        var name = $"{nameof(ReleaseGuard)} {Provider}";
        var work = new BackgroundWork(host.Time);
        observer.Subscribe(name, SiloStages.CheckRelease, silo.Quiet(CheckAtStartAsync));
        work.RunFrom(observer, name, SiloStages.RecordRelease, () =>
            _isNeeded ? RecordAsync(work.Stopping) : Task.CompletedTask
        );
        observer.Subscribe(
            name,
            ServiceLifecycleStage.Active,
            _ =>
            {
                _isActive = true;
                return Task.CompletedTask;
            },
            stopping => _isNeeded ? payloads.Recorder.FinishAsync(stopping) : Task.CompletedTask
        );
    }

    public static bool IsTemporary(Exception exception) =>
        exception is RaftException or OutcomeUnknownException or OperationCanceledException;

    /// <summary>False if the application's own code has thrown, such as the factory of a provider that is never used.</summary>
    public static bool FindsClasses(Release release, ILogger logger)
    {
        try
        {
            return release.Kinds is not null && release.Unlisted.Shown is not null;
        }
        catch (Exception exception)
        {
            LogUnchecked(logger, exception, release.Provider);
            return false;
        }
    }

    /// <summary>Whether a cluster exists, and enough of its silos run to answer a read of its catalog.</summary>
    public static async Task<bool> MayReadCatalogAsync(IFeatureHost host, CancellationToken cancellationToken) =>
        await host.FindsClusterAsync()
        && await Deadline
            .After(StartLimit, host.Time)
            .UntilAsync(() => host.TryFind(CatalogGroups.MetaId, out _), PollInterval, cancellationToken)
        && MayAnswer(host, CatalogGroups.MetaId);

    private static bool MayAnswer(IFeatureHost host, RaftGroupId id) =>
        host.TryFind(id, out var group)
        && group.Descriptor.MayDecide(name => name == host.Silo || !host.Peers.IsGone(name));

    private async Task CheckAtStartAsync(CancellationToken cancellationToken)
    {
        _isNeeded = FindsClasses(release, logger);
        if (!_isNeeded)
        {
            return;
        }

        // A missing serializer destroys nothing, so a release without classes holds no state back.
        payloads.Begin(cluster.Metadata);
        if (release.Kinds.Count > 0 || release.Unlisted.ShowsOwnClasses)
        {
            Serializers.Gate.Close();
            Serializers.WriteGate.Close();
        }

        if (Serializers.Writer is { } writer)
        {
            Require(cluster.CheckClasses(writer));
        }

        if (!await FindGroupAsync(cancellationToken))
        {
            var isNew = host.Catalog is null
                ? !await host.FindsClusterAsync()
                : host.Catalog.FamilyOf(Provider) is null;
            if (isNew && !_isInDoubt)
            {
                Require(cluster.CheckNewProvider(Serializers.LikelyWriter));
            }

            return;
        }

        var current = await TryCheckAsync(RaftReadOptions.Linearizable, StartLimit, cancellationToken);
        if (current is not null)
        {
            Require(current);
            Open(current);
            await cluster.Selectors.PrepareAsync(current.History, cancellationToken);
            return;
        }

        // An outdated replica refuses nothing, or the silo could never catch up.
        var local = await TryCheckAsync(RaftReadOptions.Local, LocalLimit, cancellationToken);
        if (local is { IsKnown: true, Refusal: null })
        {
            Open(local);
        }
    }

    private void Require(ReleaseCheck check)
    {
        if (check.Refusal is { } refusal)
        {
            throw new OrleansConfigurationException(Explain(refusal));
        }
    }

    private void Open(ReleaseCheck check)
    {
        payloads.Learn(check.History);
        Serializers.Gate.Open();
        if (check.IsKnown)
        {
            Serializers.WriteGate.Open();
        }
    }

    // False in a new cluster, for a new provider, and while the catalog can't be had. A silo that restarts may not have
    // applied its own catalog again yet, and one that joins has none.
    private async Task<bool> FindGroupAsync(CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(StartLimit, host.Time);
        using var timeout = new CancellationTokenSource(StartLimit, host.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            if (host.Catalog?.FamilyOf(Provider) is null && await MayReadCatalogAsync(host, cancellationToken))
            {
                await host.ReadCatalogAsync(either.Token);
            }

            return host.Catalog?.FamilyOf(Provider) is not null
                && await IsKnownAsync((await store.LocateAsync(either.Token)).Group.Id);
        }
        catch (Exception exception) when (IsTemporary(exception) && !cancellationToken.IsCancellationRequested)
        {
            _isInDoubt = true;
            Postpone(exception);
            return false;
        }

        async Task<bool> IsKnownAsync(RaftGroupId id) =>
            await deadline.UntilAsync(() => host.TryFind(id, out _), PollInterval, cancellationToken);
    }

    // The limit is for the first answer. A search through the states may take longer, and each of its reads ends.
    private async Task<ReleaseCheck?> TryCheckAsync(
        RaftReadOptions options,
        TimeSpan limit,
        CancellationToken cancellationToken
    )
    {
        using var timeout = new CancellationTokenSource(limit, host.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            if (options is RaftReadOptions.Linearizable && !await MayAnswerAsync(either.Token))
            {
                return null;
            }

            var found = await store.ReadAsync(options, either.Token);
            var writer = await Serializers.PredictAsync(options, either.Token);
            return await cluster.RunAsync(
                found.History,
                writer,
                seesStates: options is RaftReadOptions.Linearizable,
                cancellationToken
            );
        }
        catch (Exception exception) when (IsTemporary(exception) && !cancellationToken.IsCancellationRequested)
        {
            _isInDoubt |= options is RaftReadOptions.Linearizable;
            Postpone(exception);
            return null;
        }
    }

    // Asking a group whose silos have not started would only delay the start, and count as a failing call. But the
    // catalog may list members that no longer vote, as after a recovery, so a read that waits is reason enough to ask.
    private async Task<bool> MayAnswerAsync(CancellationToken cancellationToken) =>
        host.IsOpen
        && host.Catalog?.FamilyOf(Provider) is not null
        && (IsAwaited || MayAnswer(host, (await store.LocateAsync(cancellationToken)).Group.Id));

    private bool IsAwaited => Serializers.Gate.HasHeld || Serializers.WriteGate.HasHeld;

    // A group without a majority has alarms of its own. Any other error would show only as reads that wait.
    private void Postpone(Exception exception)
    {
        var isOutage =
            exception
            is RaftUnavailableException
                or RaftBusyException
                or OutcomeUnknownException
                or OperationCanceledException;
        LogPostponed(
            isOutage || _lastError == exception.Message ? LogLevel.Debug : LogLevel.Warning,
            Provider,
            exception.Message
        );
        _lastError = exception.Message;
        var obstacle = exception is OperationCanceledException ? null : exception.Message;
        Serializers.WriteGate.Obstacle = obstacle;
        Serializers.Gate.Obstacle = obstacle;
    }

    private async Task RecordAsync(CancellationToken stopping)
    {
        Pacer.EnterBackground();
        for (var failures = 0; !stopping.IsCancellationRequested; )
        {
            var pause = PollInterval;
            try
            {
                if ((_isActive || IsAwaited) && await MayAnswerAsync(stopping) && await TryRecordAsync(stopping))
                {
                    if (Serializers.WriteGate.IsOpen)
                    {
                        await cluster.Selectors.WatchAsync(stopping);
                    }

                    return;
                }
            }
            catch (Exception exception) when (IsTemporary(exception))
            {
                Postpone(exception);
                pause = Retries.After(failures++);
            }
            catch (Exception exception)
            {
                Stop(
                    $"The state classes of '{Provider}' could not be compared with those of earlier releases: "
                        + $"{exception}"
                );
                return;
            }

            await Task.Delay(pause, host.Time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<bool> TryRecordAsync(CancellationToken stopping)
    {
        const RaftReadOptions Current = RaftReadOptions.Linearizable;
        var found = await store.ReadAsync(Current, stopping);
        var writer = await Serializers.PredictAsync(Current, stopping);
        var history = found.Version is null
            ? await cluster.SampleFormerSerializersAsync(writer, stopping)
            : found.History;
        var check = await cluster.RunAsync(history, writer, seesStates: true, stopping);
        if (check.Refusal is { } refusal)
        {
            Stop(Explain(refusal));
            return true;
        }

        Open(check);
        if (!ReferenceEquals(check.History, found.History))
        {
            if (!await store.TryReplaceAsync(found, check.History, stopping))
            {
                return false;
            }

            check.Remarks.ForEach(remark => LogRemark(Provider, remark));
        }

        await cluster.Selectors.AnnounceAsync(check.History, stopping);
        Serializers.WriteGate.Open();
        await cluster.AnnounceStoredKindsAsync(stopping);
        return true;
    }

    private string Explain(string refusal) =>
        $"This release would lose or misread states of the Raft grain storage '{Provider}', so the silo does not "
        + $"run. No state was changed.{Environment.NewLine}{refusal}";

    private void Stop(string reason)
    {
        Serializers.Gate.Refuse(reason);
        Serializers.WriteGate.Refuse(reason);
        LogStopping(reason);
        silo.Stop();
    }

    [LoggerMessage(1, LogLevel.Critical, "{Reason}")]
    private partial void LogStopping(string reason);

    [LoggerMessage(2, LogLevel.Warning, "Raft grain storage '{Name}': {Remark}")]
    private partial void LogRemark(string name, string remark);

    [LoggerMessage(EventId = 3, Message = "The state classes of '{Name}' will be checked later. {Reason}")]
    private partial void LogPostponed(LogLevel level, string name, string reason);

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "The state classes of '{Name}' could not be found, so their changes are not checked."
    )]
    private static partial void LogUnchecked(ILogger logger, Exception exception, string name);
}
