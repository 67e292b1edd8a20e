using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Keeps a release of the application from running if it would misread the stored states
/// (docs/safety/states.md#state-samples).
/// </summary>
/// <remarks>
/// <para>
/// A serializer reports no error if a class has changed so that a stored value goes into the wrong member, or into
/// none. The grain's next write then destroys the value. So each release leaves a <see cref="ClassSample"/> of each
/// state class in the cluster, and a silo reads all earlier samples with its own classes before it becomes active. That
/// needs no knowledge of any serializer's format. <see cref="SampleRules"/> decides what is harmful.
/// </para>
/// <para>
/// The samples are in a group, which may have no majority while its silos start one after another. The start does not wait
/// for that. The silo then checks once the group answers, and stops if it is refused. Unless its own replica shows that
/// its release has run before, the <see cref="ReadGate"/> holds stored states back until then. A release records its
/// samples only when its silo is active, so one that is refused leaves none.
/// </para>
/// </remarks>
internal sealed partial class ReleaseGuard(string provider, IServiceProvider services)
    : ILifecycleParticipant<ISiloLifecycle>,
        IServiceGate
{
    // How many states of a kind show which serializers an earlier version of this product has used for it.
    private const int SurveyedStates = 1000;

    private static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan LocalLimit = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly Backoff Retries = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(5));

    private readonly ILogger _logger = services.GetRequiredService<ILogger<ReleaseGuard>>();

    // The kinds and serializers of which the start has found no state, so that they are not searched twice.
    private readonly HashSet<(DeclaredKind, SerializerId, bool IsOfAll)> _absent = [];
    private readonly HashSet<SerializerId> _unneeded = [];
    private bool _isNeeded;
    private string? _lastError;

    // The check has failed although the group's silos run, or has found a change that stored states may not survive.
    private volatile bool _isInDoubt;

    // Resolved on first use, since lifecycle participants are created before the options are validated.
    private IFeatureHost Host => field ??= services.GetRequiredService<IFeatureHost>();

    private ReleaseSamples Release => field ??= services.GetRequiredKeyedService<ReleaseSamples>(provider);

    private StateSerializers Serializers => field ??= services.GetRequiredKeyedService<StateSerializers>(provider);

    private GroupRouter Router => field ??= services.GetRequiredKeyedService<GroupRouter>(provider);

    private HistoryStore Store => field ??= new(Router);

    /// <inheritdoc/>
    /// <remarks>A silo that may yet be refused is not ready, or a rolling deployment would go on to stop the next one.</remarks>
    public (string Reason, Remedy Remedy)? Closure =>
        _isInDoubt && !Serializers.Gate.IsOpen
            ? (
                $"It reads no state of '{provider}' until it has compared its state classes with those of earlier releases.",
                Remedies.NotReady(Host.Silo)
            )
            : null;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        var name = $"{nameof(ReleaseGuard)} {provider}";
        var work = new BackgroundWork(SiloTime.Of(services));
        observer.Subscribe(name, SiloStages.CheckRelease, InterruptedStart.Quiet(CheckAtStartAsync, services));
        work.RunFrom(observer, name, ServiceLifecycleStage.Active, () =>
            _isNeeded ? RecordAsync(work.Stopping) : Task.CompletedTask
        );
    }

    /// <summary>Checks the samples of a backup. Returns them as they are to be restored.</summary>
    /// <param name="samples">The encoded history that the backup has.</param>
    /// <param name="records">The backup's records, which are read only if a sample is misread.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    /// <exception cref="RaftException">This release would misread some of the records.</exception>
    public async Task<ReleaseHistory> CheckBackupAsync(
        ReadOnlyMemory<byte> samples,
        Func<IAsyncEnumerable<RaftStateRecord>> records,
        CancellationToken cancellationToken
    )
    {
        var writer = await Serializers.PredictAsync(RaftReadOptions.Linearizable, cancellationToken);
        var check = await Release.CheckAsync(ReleaseHistory.Decode(samples), writer, (state, serializer, isAffected) =>
            records()
                .AnyAsync(
                    one =>
                        one.GrainId.Type == state.GrainType
                        && one.StateName == state.StateName
                        && one.SerializerId == serializer
                        && isAffected?.Invoke(one.Payload) is not false,
                    cancellationToken
                )
                .AsTask()
        );
        check = await Release.Writers.CheckAsync(check, writer, serializer =>
            records()
                .Where(one => one.SerializerId == serializer)
                .Select(static one => new RaftStateId(one.GrainId, one.StateName))
        );

        // On one line, because the tool escapes the line breaks in a silo's answer.
        return check.Refusal is { } refusal
            ? throw new RaftException(
                $"This release would misread states that the backup has for '{provider}'. Restore it with the release that "
                    + $"wrote it, or change this one. {refusal.ReplaceLineEndings(" ")} Nothing was restored."
            )
            : check.History;
    }

    /// <summary>Adds the samples of a backup, before its states are written. It may be repeated.</summary>
    public async Task RestoreAsync(ReleaseHistory restored, CancellationToken cancellationToken)
    {
        StoredHistory found;
        ReleaseHistory merged;
        do
        {
            found = await Store.ReadAsync(RaftReadOptions.Linearizable, cancellationToken);
            merged = found.History.After(restored);
        } while (
            !ReferenceEquals(merged, found.History) && !await Store.TryReplaceAsync(found, merged, cancellationToken)
        );
    }

    private static bool IsTemporary(Exception exception) =>
        exception is RaftException or OutcomeUnknownException or OperationCanceledException;

    private async Task CheckAtStartAsync(CancellationToken cancellationToken)
    {
        _isNeeded = IFamilyCatalog.Of(services.GetRequiredService<IRaftGroupFactory>()).IsOfCluster && FindsStates();
        if (!_isNeeded)
        {
            return;
        }

        // A missing serializer destroys nothing, so only the comparison of samples holds states back.
        if (Release.States.Count > 0)
        {
            Serializers.Gate.Close();
        }

        if (!await FindGroupAsync(cancellationToken))
        {
            return;
        }

        if (await TryCheckAsync(RaftReadOptions.Linearizable, StartLimit, cancellationToken) is { } current)
        {
            if (current.Refusal is { } refusal)
            {
                throw new OrleansConfigurationException(Explain(refusal));
            }

            Serializers.Gate.Open();
        }
        else if (
            await TryCheckAsync(RaftReadOptions.Local, LocalLimit, cancellationToken) is
            { IsKnown: true, Refusal: null }
        )
        {
            // An outdated replica refuses nothing, or the silo could never catch up.
            Serializers.Gate.Open();
        }
    }

    // False in a new cluster, for a new provider, and while the catalog can't be had. A silo that restarts may not have
    // applied its own catalog again yet, and one that joins has none.
    private async Task<bool> FindGroupAsync(CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(StartLimit, Host.Time);
        using var timeout = new CancellationTokenSource(StartLimit, Host.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            if (
                Host.Catalog?.FamilyOf(provider) is null
                && await Host.FindsClusterAsync()
                && await IsKnownAsync(CatalogGroups.MetaId)
                && MayAnswer(CatalogGroups.MetaId)
            )
            {
                await Host.ReadCatalogAsync(either.Token);
            }

            return Host.Catalog?.FamilyOf(provider) is not null
                && await IsKnownAsync((await Store.LocateAsync(either.Token)).Group.Id);
        }
        catch (Exception exception) when (IsTemporary(exception) && !cancellationToken.IsCancellationRequested)
        {
            _isInDoubt = true;
            Postpone(exception);
            return false;
        }

        async Task<bool> IsKnownAsync(RaftGroupId id) =>
            await deadline.UntilAsync(() => Host.TryFind(id, out _), PollInterval, cancellationToken);
    }

    private bool FindsStates()
    {
        try
        {
            return Release.States is not null;
        }
        catch (Exception exception)
        {
            // The application's own code has thrown, such as the factory of a provider that this silo may never use.
            LogUnchecked(exception, provider);
            return false;
        }
    }

    // The limit is for the first answer. A search through the states may take longer, and each of its reads ends.
    private async Task<ReleaseCheck?> TryCheckAsync(
        RaftReadOptions options,
        TimeSpan limit,
        CancellationToken cancellationToken
    )
    {
        using var timeout = new CancellationTokenSource(limit, Host.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            if (options is RaftReadOptions.Linearizable && !await MayAnswerAsync(either.Token))
            {
                return null;
            }

            var found = await Store.ReadAsync(options, either.Token);
            var writer = await Serializers.PredictAsync(options, either.Token);
            return options is RaftReadOptions.Linearizable
                ? await CheckAsync(found.History, writer, cancellationToken)
                : await Release.CheckAsync(found.History, writer, static (_, _, _) => Task.FromResult(true));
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
        Host.IsOpen
        && Host.Catalog?.FamilyOf(provider) is not null
        && (Serializers.Gate.HasHeldRead || MayAnswer((await Store.LocateAsync(cancellationToken)).Group.Id));

    private bool MayAnswer(RaftGroupId id) =>
        Host.TryFind(id, out var group)
        && group.Descriptor.MayDecide(silo => silo == Host.Silo || !Host.Peers.IsGone(silo));

    private async Task<ReleaseCheck> CheckAsync(
        ReleaseHistory history,
        StateSerializer writer,
        CancellationToken cancellationToken
    )
    {
        var searched = new List<SerializerId>();
        var samples = await CheckSamplesAsync(history, writer, cancellationToken);
        var check = await Release.Writers.CheckAsync(samples, writer, serializer =>
        {
            if (_unneeded.Contains(serializer))
            {
                return AsyncEnumerable.Empty<RaftStateId>();
            }

            searched.Add(serializer);
            LogSearchingAll(provider, serializer);
            return Store.ListAsync(serializer, cancellationToken);
        });
        _unneeded.UnionWith(check.Refusal is null ? searched : []);
        return check;
    }

    private Task<ReleaseCheck> CheckSamplesAsync(
        ReleaseHistory history,
        StateSerializer writer,
        CancellationToken cancellationToken
    ) => Release.CheckAsync(history, writer, async (state, serializer, isAffected) =>
        {
            var search = (state, serializer, isAffected is null);
            if (_absent.Contains(search))
            {
                return false;
            }

            _isInDoubt = true;
            LogSearching(provider, state, serializer);

            // A record of the 0.1.0 preview does not name its serializer.
            var isStored = await Store
                .ListAsync(state, RaftReadOptions.Linearizable, cancellationToken)
                .Where(one => one.Record.Serializer == serializer || one.Record.Serializer.IsNone)
                .AnyAsync(
                    one => isAffected is null || one.Record.Open(out var plain) is not null || isAffected(plain.Bytes),
                    cancellationToken
                );
            if (!isStored)
            {
                _absent.Add(search);
            }

            return isStored;
        });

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
            provider,
            exception.Message
        );
        _lastError = exception.Message;
        Serializers.Gate.Obstacle = exception is OperationCanceledException ? null : exception.Message;
    }

    private async Task RecordAsync(CancellationToken stopping)
    {
        Pacer.EnterBackground();
        for (var failures = 0; !stopping.IsCancellationRequested; )
        {
            var pause = PollInterval;
            try
            {
                if (await MayAnswerAsync(stopping) && await TryRecordAsync(stopping))
                {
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
                    $"The state classes of '{provider}' could not be compared with those of earlier releases: {exception}"
                );
                return;
            }

            await Task.Delay(pause, Host.Time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<bool> TryRecordAsync(CancellationToken stopping)
    {
        const RaftReadOptions Current = RaftReadOptions.Linearizable;
        var found = await Store.ReadAsync(Current, stopping);
        var writer = await Serializers.PredictAsync(Current, stopping);
        if (found.Version is null)
        {
            Serializers.Gate.Open();
        }

        var history = found.Version is null ? await SampleFormerSerializersAsync(writer, stopping) : found.History;
        var check = await CheckAsync(history, writer, stopping);
        if (check.Refusal is { } refusal)
        {
            Stop(Explain(refusal));
            return true;
        }

        Serializers.Gate.Open();
        if (ReferenceEquals(check.History, found.History))
        {
            return true;
        }

        var isRecorded = await Store.TryReplaceAsync(found, check.History, stopping);
        foreach (var remark in isRecorded ? check.Remarks : [])
        {
            LogRemark(provider, remark);
        }

        return isRecorded;
    }

    // A cluster of 0.5.0 has no samples, and may have states from before a change of the serializer.
    private async Task<ReleaseHistory> SampleFormerSerializersAsync(StateSerializer writer, CancellationToken stopping)
    {
        var firsts = await FamilyMetadata.FindStatesAsync(Router, stopping);
        if (firsts is [])
        {
            return ReleaseHistory.Empty;
        }

        var history = Release.Writers.Add(
            ReleaseHistory.Empty,
            Serializers.RegisteredIds.Concat(firsts.Select(static one => one.Serializer))
        );
        foreach (var state in Release.States)
        {
            var used = await Store
                .ListAsync(state, RaftReadOptions.Linearizable, stopping)
                .Take(SurveyedStates)
                .Select(static one => one.Record.Serializer)
                .Distinct()
                .ToListAsync(stopping);
            var former = used.Where(one => one != writer.SerializerId)
                .Select(Serializers.Find)
                .OfType<StateSerializer>();
            var samples = (
                await Task.WhenAll(former.Select(one => Release.SampleOfAsync(state, one)))
            ).OfType<ClassSample>();
            history = Release
                .Writers.Add(history, used)
                .With($"{state.GrainType}", state.StateName, [.. samples.Where(static one => one.Members is not [])]);
        }

        return history;
    }

    private string Explain(string refusal) =>
        $"This release would misread states that are stored in the Raft grain storage '{provider}', so the silo does not "
        + $"run. No state was changed.{Environment.NewLine}{refusal}";

    private void Stop(string reason)
    {
        Serializers.Gate.Refuse(reason);
        LogStopping(reason);
        services.GetService<IHostApplicationLifetime>()?.StopApplication();
    }

    [LoggerMessage(1, LogLevel.Critical, "{Reason}")]
    private partial void LogStopping(string reason);

    [LoggerMessage(2, LogLevel.Warning, "Raft grain storage '{Name}': {Remark}")]
    private partial void LogRemark(string name, string remark);

    [LoggerMessage(EventId = 3, Message = "The state classes of '{Name}' will be checked later. {Reason}")]
    private partial void LogPostponed(LogLevel level, string name, string reason);

    [LoggerMessage(
        4,
        LogLevel.Information,
        "Raft grain storage '{Name}': {State} has changed. Looking for stored states that {Serializer} has written."
    )]
    private partial void LogSearching(string name, DeclaredKind state, SerializerId serializer);

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "The state classes of '{Name}' could not be found, so their changes are not checked."
    )]
    private partial void LogUnchecked(Exception exception, string name);

    [LoggerMessage(
        7,
        LogLevel.Information,
        "Raft grain storage '{Name}': this release lacks {Serializer}. Looking for stored states that it has written."
    )]
    private partial void LogSearchingAll(string name, SerializerId serializer);
}
