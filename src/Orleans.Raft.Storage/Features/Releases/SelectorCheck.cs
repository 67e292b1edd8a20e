using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Keeps an index from answering if its selectors give other values than its entries have
/// (docs/safety/indexes.md#selectors).
/// </summary>
/// <remarks>
/// <para>
/// Two functions can't be compared, but their code can. So the history has a hash of the code that has filled each
/// index. Other code may still give the same values, as after a member was renamed. It is then run on all stored
/// states, and the start is refused if one differs.
/// </para>
/// <para>
/// The old silos write on after that, perhaps a state on which the two differ. So the history keeps both hashes, and
/// the index is <em>disputed</em>. Each query of it lets a <see cref="SelectorComparison"/> look at the states that were
/// written since, and fails if one differs. When the other code has stopped, a last comparison of all states ends the
/// dispute, and has the index built again if need be.
/// </para>
/// <para>
/// No silo learns of a dispute late. One that becomes active reads the history before its first query. One that brings
/// other code stores its hash, and writes no state until each active silo has confirmed the dispute.
/// </para>
/// </remarks>
internal sealed partial class SelectorCheck(
    Release release,
    LocalIndexes indexes,
    IndexGroups groups,
    IRaftIndexManagement management,
    HistoryStore store,
    IFeatureHost host,
    ILogger logger
)
{
    // The hash of the code that has filled an index whose entries could not be compared. No silo has it.
    private const string Unknown = "unknown";

    // Stored histories may have this hash for the silos of 0.6.0, which recorded none.
    private const string Unrecorded = "unrecorded";

    private static readonly TimeSpan QueryLimit = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>Each index, as its id and the hash of its code.</summary>
    public Dictionary<LocalIndex, string> Codes =>
        field ??= indexes
            .All.Where(static one => !one.Stored.IsOfWriteTime)
            .ToDictionary(
                static one => one,
                static one => $"{one.Id:x16} {SelectorCode.HashOf(one.Declared.Declaration.Selectors):x8}"
            );

    private Dictionary<ulong, Dispute> Disputes =>
        LazyInitializer.EnsureInitialized(ref field, () => Codes.ToDictionary(static one => one.Key.Id, DisputeOf));

    /// <summary>Whether a history has other code for one of the indexes.</summary>
    public bool HasChanged(ReleaseHistory history) => ChangedIn(history).Any();

    /// <summary>Runs the selectors on the stored states if their code is not recorded.</summary>
    /// <param name="check">Gets the refusals.</param>
    /// <param name="search">Knows which indexes were compared already.</param>
    /// <param name="isRunning">Whether the release has passed this check before, and has not been replaced.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    public async Task CheckAsync(
        ReleaseCheck check,
        StateSearch search,
        bool isRunning,
        CancellationToken cancellationToken
    )
    {
        var known = check.History.Selectors ?? [];
        var next = known.ToList();
        foreach (var (index, code) in Codes.Where(one => !known.Contains(one.Value)))
        {
            try
            {
                // This uses no cursors. They turn the state feed on, which a release that is refused must not do.
                var keys = Disputes[index.Id].Keys;
                if (
                    !isRunning
                    && await search.FindOnceAsync(code, () => keys.FindDifferentAsync(cancellationToken)) is { } grain
                )
                {
                    check.Refusals.Add(Explain(index, grain));
                    return;
                }
            }
            catch (Exception exception) when (IsOutage(exception) && OthersThan(code, known) is [])
            {
                // The index is new, or from 0.6.0. A group without a majority must not keep the silo from serving the
                // others, so the comparison is left to the first query.
                next.Add($"{index.Id:x16} {Unknown}");
            }

            next.Add(code);
        }

        if (!next.SequenceEqual(known))
        {
            check.History = check.History with { Selectors = [.. next] };
        }
    }

    /// <summary>
    /// Tells the other silos of this one's disputes. Call it after the history is stored, before any write.
    /// </summary>
    /// <exception cref="RaftUnavailableException">A silo has not confirmed that.</exception>
    public async Task AnnounceAsync(ReleaseHistory history, CancellationToken cancellationToken)
    {
        foreach (var index in ChangedIn(history))
        {
            var replies = await TellAsync(index, cancellationToken);
            if (Array.FindAll(replies, static one => one.Kind is ReplyKind.Failed) is [var silent, ..])
            {
                throw new RaftUnavailableException(
                    $"The silo {silent.Silo} has not confirmed that the selectors of index {index} have "
                        + $"changed: {silent.Reason}."
                );
            }
        }
    }

    /// <summary>Another silo is about to write with other code.</summary>
    public void OnDisputed(ulong index) => Disputes.GetValueOrDefault(index)?.Notice();

    /// <summary>Compares the disputed indexes before the silo is active, so that its first queries need not.</summary>
    public async Task PrepareAsync(ReleaseHistory history, CancellationToken cancellationToken)
    {
        var comparing =
            from dispute in Disputes.Values
            let others = OthersThan(dispute.Code, history.Selectors ?? [])
            where others is not [] && !others.Any(static one => Is(one, Unknown))
            select CompareSoonAsync(dispute);
        try
        {
            await Task.WhenAll(comparing).WaitAsync(cancellationToken);
        }
        catch (Exception exception) when (IsOutage(exception))
        {
            OnPostponed(exception);
        }
    }

    /// <summary>Keeps the comparisons up to date, and ends the disputes whose other code has stopped.</summary>
    public Task WatchAsync(CancellationToken stopping) =>
        Task.WhenAll(
            Disputes.Values.Select(dispute =>
                RoundLoop.RunAsync(Interval, host.Time, token => LookAsync(dispute, token), OnPostponed, stopping)
            )
        );

    /// <summary>Completes when a query may read an index, and again when it may return what it has read.</summary>
    /// <returns>Null, or what a builder has to do before the index can be compared.</returns>
    /// <exception cref="RaftIndexNotReadyException">Its entries may be those of other selectors.</exception>
    public async ValueTask<string?> AdmitAsync(LocalIndex index, CancellationToken cancellationToken)
    {
        if (Disputes.GetValueOrDefault(index.Id) is not { IsSettled: false } dispute)
        {
            return null;
        }

        var comparing = CompareSoonAsync(dispute);
        comparing.Ignore();
        await comparing.CompletesWithinAsync(QueryLimit, host.Time, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        if (!comparing.IsCompleted)
        {
            throw NotReady("Its entries are being compared with the states.");
        }

        var found = await comparing;
        if (found.Different is { } grain)
        {
            throw NotReady(
                $"Another release has given grain {grain} other entries. It is built again when all silos run the "
                    + "same release."
            );
        }

        return found.Incomplete;

        RaftIndexNotReadyException NotReady(string reason) =>
            new(
                $"Index {index} of '{release.Provider}' is not ready, because its selectors may have changed. {reason}"
            );
    }

    private static string[] OthersThan(string code, string[] known) =>
        Array.FindAll(known, one => one != code && one.Split(' ')[0] == code.Split(' ')[0]);

    private static string Explain(LocalIndex index, GrainId grain) =>
        $"The selectors of index {index} give other values for grain {grain} than its entries have, so queries "
        + $"would miss states.{Environment.NewLine}"
        + $"  - If a selector was changed, raise the version with .Version({index.Stored.Version + 1}), which "
        + $"builds the index again.{Environment.NewLine}"
        + "  - If it was not, make it depend on nothing but the state, and raise the version too.";

    private static bool Is(string code, string hash) => code.EndsWith(hash, StringComparison.Ordinal);

    private static bool Serves(ClusterMember? member) =>
        member?.Status is SiloStatus.Active or SiloStatus.ShuttingDown or SiloStatus.Stopping;

    private static bool IsOutage(Exception exception) => exception is RaftException or OutcomeUnknownException;

    private Dispute DisputeOf(KeyValuePair<LocalIndex, string> own)
    {
        var keys = new StoredKeys(own.Key, groups, release.Serializers, () =>
            LogVerifying(release.Provider, own.Key.Stored.Name)
        );
        var retention = release.Options.ChangeRetention;
        return new(own.Key, own.Value, keys, new(own.Key, groups, keys, retention));
    }

    private IEnumerable<LocalIndex> ChangedIn(ReleaseHistory history) =>
        from own in Codes
        where
            OthersThan(own.Value, history.Selectors ?? []).Any(static one => !Is(one, Unknown) && !Is(one, Unrecorded))
        select own.Key;

    private async Task<SiloReply<bool?>[]> TellAsync(LocalIndex index, CancellationToken cancellationToken)
    {
        try
        {
            await host.Peers.ReadMembersAsync(cancellationToken);
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            throw new RaftUnavailableException(
                $"The cluster's members could not be read: {exception.Message}",
                exception
            );
        }

        var silos =
            from member in host.Peers.Members
            where member.Key != host.Silo && Serves(member.Value)
            select member.Key;
        var request = new PeerRequest
        {
            Index = new()
            {
                Provider = release.Provider,
                Id = index.Id,
                IsDisputed = true,
            },
        };
        return await host
            .Peers.AskAllAsync(silos.Order(StringComparer.Ordinal), request, static answer =>
                answer.HasDeclaresIndex ? answer.DeclaresIndex : default(bool?)
            )
            .WaitAsync(cancellationToken);
    }

    private IEnumerable<string> InUse(ReleaseHistory history) =>
        from other in history.Releases ?? []
        where other.Silos.Any(silo => silo != host.Silo && !host.Peers.IsGone(silo))
        from code in other.Selectors ?? []
        select code;

    // A comparison must begin after the query that it serves. All that come while one runs share the next.
    private Task<Compared> CompareSoonAsync(Dispute dispute)
    {
        lock (dispute)
        {
            if (!dispute.IsWaiting)
            {
                dispute.IsWaiting = true;
                dispute.Last = AfterAsync(dispute.Last);
            }

            return dispute.Last;
        }

        async Task<Compared> AfterAsync(Task running)
        {
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
            lock (dispute)
            {
                dispute.IsWaiting = false;
            }

            return await CompareAsync(dispute);
        }
    }

    // Each of its requests has a time limit.
    private async Task<Compared> CompareAsync(Dispute dispute)
    {
        var history = await ReadDisputeAsync(dispute, CancellationToken.None);
        return history is null ? Compared.Same : await dispute.Comparison.CompareAsync(history, CancellationToken.None);
    }

    // The history, or null if the index is not disputed.
    private async Task<ReleaseHistory?> ReadDisputeAsync(Dispute dispute, CancellationToken cancellationToken)
    {
        // A silo that was not active when it read the history may not be told of the next dispute.
        var notices = Serves(host.Peers.Members.GetValueOrDefault(host.Silo)) ? dispute.Notices : 0;
        var history = (await store.ReadAsync(RaftReadOptions.Linearizable, cancellationToken)).History;
        var known = history.Selectors ?? [];
        if (OthersThan(dispute.Code, known) is not [])
        {
            dispute.NeedsCleanup = true;
            return history;
        }

        dispute.Settled = notices;
        return null;
    }

    private async Task LookAsync(Dispute dispute, CancellationToken stopping)
    {
        var history = dispute.IsSettled ? null : await ReadDisputeAsync(dispute, stopping);
        if (history is not null && !await TryEndAsync(dispute, history, stopping))
        {
            if (await dispute.Comparison.HasWorkAsync(history, stopping))
            {
                await CompareSoonAsync(dispute).WaitAsync(stopping);
            }
        }
        else if (dispute is { IsSettled: true, NeedsCleanup: true })
        {
            // A comparison that is still running could leave another cursor.
            await ((Task)dispute.Last).WaitAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            dispute.Comparison.Forget();
            await groups.DropHelpersAsync(dispute.Index.Stored, stopping);
            dispute.NeedsCleanup = false;
        }
    }

    // False if other code still runs. Queries go on with their comparisons meanwhile.
    private async Task<bool> TryEndAsync(Dispute dispute, ReleaseHistory history, CancellationToken stopping)
    {
        var others = OthersThan(dispute.Code, history.Selectors ?? []);
        if (others.Intersect(InUse(history)).Any())
        {
            return false;
        }

        // A silo that has just started may look as if it were gone.
        await host.Peers.ReadMembersAsync(stopping);
        if (others.Intersect(InUse(history)).Any())
        {
            return false;
        }

        // While a group is down, each attempt would read all states of the groups before it, and then fail.
        await groups.ReadDefinitionsAsync(stopping);

        var index = dispute.Index.Stored;
        if (await dispute.Keys.FindDifferentAsync(stopping) is { } grain)
        {
            await management.RebuildAsync(index.Name, index.Version, stopping);
            LogRebuilding(release.Provider, index.Name, grain);
        }

        await store.ChangeAsync(
            now =>
                now with
                {
                    Selectors = [.. (now.Selectors ?? []).Union([dispute.Code]).Except(others.Except(InUse(now)))],
                },
            stopping
        );
        return true;
    }

    private void OnPostponed(Exception exception) =>
        LogPostponed(IsOutage(exception) ? LogLevel.Debug : LogLevel.Warning, exception, release.Provider);

    [LoggerMessage(
        9,
        LogLevel.Information,
        "Raft grain storage '{Name}': the code of index '{Index}' is new. Comparing its values with the stored entries."
    )]
    private partial void LogVerifying(string name, string index);

    [LoggerMessage(
        10,
        LogLevel.Warning,
        "Raft grain storage '{Name}': index '{Index}' is built again, because another release has given "
            + "grain {Grain} other entries."
    )]
    private partial void LogRebuilding(string name, string index, GrainId grain);

    [LoggerMessage(EventId = 11, Message = "Raft grain storage '{Name}': the selectors will be compared later.")]
    private partial void LogPostponed(LogLevel level, Exception exception, string name);

    private sealed class Dispute(LocalIndex index, string code, StoredKeys keys, SelectorComparison comparison)
    {
        private int _notices = 1;

        public LocalIndex Index => index;

        public string Code => code;

        public StoredKeys Keys => keys;

        public SelectorComparison Comparison => comparison;

        /// <summary>Counts the reasons to read the history. The start of this silo is the first.</summary>
        public int Notices => Volatile.Read(ref _notices);

        /// <summary>The count before the last read that has found no other code.</summary>
        public int Settled { get; set; }

        public bool IsSettled => Settled == Notices;

        /// <summary>Whether a dispute may have left something. One may have ended before this silo started.</summary>
        public bool NeedsCleanup { get; set; } = true;

        /// <summary>The comparison that has begun last, or that waits for the running one.</summary>
        public Task<Compared> Last { get; set; } = Task.FromResult(Compared.Same);

        public bool IsWaiting { get; set; }

        public void Notice() => Interlocked.Increment(ref _notices);
    }
}
