using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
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
/// the index is <em>disputed</em>. Each query of it compares again, and fails if a state differs or there are too many.
/// The first comparison after the other code has stopped ends the dispute, and has the index built again if need be.
/// </para>
/// <para>
/// No silo learns of a dispute late. One that becomes active reads the history before its first query. One that brings
/// other code stores its hash, and writes no state until each active silo has confirmed the dispute.
/// </para>
/// </remarks>
internal sealed partial class SelectorCheck(string provider, IServiceProvider services)
{
    private const int PageStates = 512;

    // So many states are compared for a query while other code still writes.
    private const int MaxStatesPerQuery = 10_000;

    // The hash of the code that has filled an index whose entries could not be compared. No silo has it.
    private const string Unknown = "unknown";

    // The hash for silos of 0.6.0, which record none.
    private const string Unrecorded = "unrecorded";

    private static readonly TimeSpan QueryLimit = TimeSpan.FromSeconds(5);

    private readonly ILogger _logger = services.GetRequiredService<ILogger<ReleaseGuard>>();
    private readonly ConcurrentDictionary<ulong, Dispute> _disputes = new();
    private readonly HashSet<LocalIndex> _verified = [];

    /// <summary>Each index, as its id and the hash of its code.</summary>
    public Dictionary<LocalIndex, string> Codes =>
        field ??= services
            .GetRequiredKeyedService<LocalIndexes>(provider)
            .All.Where(static one => !one.Stored.IsOfWriteTime)
            .ToDictionary(
                static one => one,
                static one => $"{one.Id:x16} {SelectorCode.HashOf(one.Declared.Declaration.Selectors):x8}"
            );

    private IFeatureHost Host => field ??= services.GetRequiredService<IFeatureHost>();

    private IndexGroups Groups => field ??= services.GetRequiredKeyedService<IndexGroups>(provider);

    private HistoryStore Store => field ??= new(services.GetRequiredKeyedService<GroupRouter>(provider));

    /// <summary>Whether a history has other code for one of the indexes.</summary>
    public bool HasChanged(ReleaseHistory history) => ChangedIn(history).Any();

    /// <summary>Runs the selectors on the stored states if their code is not recorded.</summary>
    /// <param name="check">Gets the refusals.</param>
    /// <param name="isRunning">Whether the release has passed this check before, and has not been replaced.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    public async Task CheckAsync(ReleaseCheck check, bool isRunning, CancellationToken cancellationToken)
    {
        var known = check.History.Selectors ?? [];
        var next = known.ToList();
        foreach (var (index, code) in Codes.Where(one => !known.Contains(one.Value)))
        {
            try
            {
                if (
                    !isRunning
                    && !_verified.Contains(index)
                    && await FindStaleAsync(index, long.MaxValue, cancellationToken) is ({ } grain, _)
                )
                {
                    check.Refusals.Add(Explain(index, grain));
                    return;
                }

                _verified.Add(index);
            }
            catch (RaftException) when (OthersThan(code, known) is [])
            {
                // The index is new, or from 0.6.0. A group without a majority must not keep the silo from serving the
                // others, so the comparison is left to the first query.
                next.Add($"{index.Id:x16} {Unknown}");
            }

            next.Add(code);
        }

        // Until then, a silo of 0.6.0 may write.
        if (Host.Catalog?.FeatureLevel <= FeatureLevels.Floor)
        {
            next = [.. next.Union(Codes.Keys.Select(static one => $"{one.Id:x16} {Unrecorded}"))];
        }

        check.History = next.SequenceEqual(known) ? check.History : check.History with { Selectors = [.. next] };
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
    public void OnDisputed(ulong index) => _disputes.GetValueOrDefault(index)?.Notice();

    /// <summary>Ends the disputes whose other code has stopped.</summary>
    public Task SettleAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(Codes.Keys.Select(CompareSoonAsync)).WaitAsync(cancellationToken);

    /// <summary>Completes when a query may read an index, and again when it may return what it has read.</summary>
    /// <exception cref="RaftIndexNotReadyException">Its entries may be those of other selectors.</exception>
    public async ValueTask AdmitAsync(LocalIndex index, CancellationToken cancellationToken)
    {
        if (index.Stored.IsOfWriteTime || DisputeOf(index.Id) is not { IsSettled: false } dispute)
        {
            return;
        }

        var comparing = CompareSoonAsync(index);
        comparing.Ignore();
        if (dispute.IsExempt)
        {
            return;
        }

        await comparing.CompletesWithinAsync(QueryLimit, Host.Time, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        if ((comparing.IsCompleted ? await comparing : "Its entries are being compared with the states.") is { } reason)
        {
            throw new RaftIndexNotReadyException(
                $"Index {index} of '{provider}' is not ready, because its selectors may have changed. {reason}"
            );
        }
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

    private Dispute DisputeOf(ulong index) => _disputes.GetOrAdd(index, static _ => new());

    private IEnumerable<LocalIndex> ChangedIn(ReleaseHistory history) =>
        from own in Codes
        where
            OthersThan(own.Value, history.Selectors ?? []).Any(static one => !Is(one, Unknown) && !Is(one, Unrecorded))
        select own.Key;

    private async Task<SiloReply<bool?>[]> TellAsync(LocalIndex index, CancellationToken cancellationToken)
    {
        try
        {
            await Host.Peers.ReadMembersAsync(cancellationToken);
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            throw new RaftUnavailableException(
                $"The cluster's members could not be read: {exception.Message}",
                exception
            );
        }

        var silos =
            from member in Host.Peers.Members
            where member.Key != Host.Silo && Serves(member.Value)
            select member.Key;
        var request = new PeerRequest
        {
            Index = new()
            {
                Provider = provider,
                Id = index.Id,
                IsDisputed = true,
            },
        };
        return await Host
            .Peers.AskAllAsync(silos.Order(StringComparer.Ordinal), request, static answer =>
                answer.HasDeclaresIndex ? answer.DeclaresIndex : default(bool?)
            )
            .WaitAsync(cancellationToken);
    }

    // A silo that has recorded no release may have 0.6.0, as long as the cluster admits that.
    private bool IsUnrecordedInUse(ReleaseHistory history) =>
        Host.Catalog is { FeatureLevel: <= FeatureLevels.Floor } catalog
        && Host.Peers.Running.Concat(catalog.Silos.Where(Holders.Includes).Select(static one => one.Silo))
            .Any(silo => history.ReleaseOf(silo) is null);

    private IEnumerable<string> InUse(ReleaseHistory history) =>
        from other in history.Releases ?? []
        where other.Silos.Any(silo => silo != Host.Silo && !Host.Peers.IsGone(silo))
        from code in other.Selectors ?? []
        select code;

    // A comparison must begin after the query that it serves. All that come while one runs share the next.
    private Task<string?> CompareSoonAsync(LocalIndex index)
    {
        var dispute = DisputeOf(index.Id);
        lock (dispute)
        {
            if (!dispute.IsWaiting)
            {
                dispute.IsWaiting = true;
                dispute.Last = AfterAsync(dispute.Last);
            }

            return dispute.Last;
        }

        async Task<string?> AfterAsync(Task running)
        {
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
            lock (dispute)
            {
                dispute.IsWaiting = false;
            }

            return await CompareAsync(index, dispute);
        }
    }

    // Returns why a query must fail. Each of its reads has a time limit.
    private async Task<string?> CompareAsync(LocalIndex index, Dispute dispute)
    {
        const string Later = "It answers again when all silos run the same release.";
        var none = CancellationToken.None;

        // A silo that was not active when it read the history may not be told of the next dispute.
        var notices = Serves(Host.Peers.Members.GetValueOrDefault(Host.Silo)) ? dispute.Notices : 0;
        var history = (await Store.ReadAsync(RaftReadOptions.Linearizable, none)).History;
        var others = OthersThan(Codes[index], history.Selectors ?? []);
        var isUpgrade = others is [var only] && Is(only, Unrecorded);
        var isUnrecordedInUse = others.Any(static one => Is(one, Unrecorded)) && IsUnrecordedInUse(history);
        var isInUse = isUnrecordedInUse || others.Intersect(InUse(history)).Any();
        var (differing, isComplete) =
            others is [] ? (null, true)
            : dispute.IsTooLarge ? (null, false)
            : await FindStaleAsync(index, MaxStatesPerQuery, none);
        dispute.IsTooLarge = !isComplete;

        // An upgrade seldom changes a selector too, and must not fail the queries of every large index.
        dispute.Exempted = isUpgrade && !isComplete ? notices : 0;
        if (isInUse)
        {
            return differing is not null ? $"Another release has given grain {differing} other entries. {Later}"
                : isComplete || isUpgrade ? null
                : $"It has too many states to compare them for each query. {Later}";
        }

        differing = isComplete ? differing : (await FindStaleAsync(index, long.MaxValue, none)).Stale;
        await (others is [] ? Task.CompletedTask : EndAsync(index, others, differing));
        dispute.Settled = notices;
        return differing is null ? null : "It is being built again.";
    }

    private async Task EndAsync(LocalIndex index, string[] others, GrainId? differing)
    {
        if (differing is { } grain)
        {
            await services
                .GetRequiredKeyedService<IRaftIndexManagement>(provider)
                .RebuildAsync(index.Stored.Name, index.Stored.Version, CancellationToken.None);
            LogRebuilding(provider, index.Stored.Name, grain);
        }

        await Store.ChangeAsync(
            now =>
                now with
                {
                    Selectors = [.. (now.Selectors ?? []).Union([Codes[index]]).Except(others.Except(InUse(now)))],
                },
            CancellationToken.None
        );
    }

    // A state that a selector fails on stops the index's queries by itself, and one that is pending has no entries yet.
    private async Task<(GrainId? Stale, bool IsComplete)> FindStaleAsync(
        LocalIndex index,
        long limit,
        CancellationToken cancellationToken
    )
    {
        var read = new IndexRead(IndexReadKind.States, index.Id, MaxRows: PageStates, Flags: IndexReadFlags.Payloads);
        var owners = await Groups.OwnersAsync(cancellationToken);
        var listing = new SlotListing<IndexedRecord>(
            owners,
            from => read.From(from).Encode(),
            static (group, bytes) =>
                IndexPage.Decode(group, bytes) is var page && page.Result is IndexReadResult.Done
                    ? new(page.Records, page.Next, page.Next.IsEmpty)
                    : new([], default, true),
            static state => state.Position
        );
        var serializers = services.GetRequiredKeyedService<StateSerializers>(provider);
        var count = 0L;
        foreach (var (_, slots) in owners.PartsOf(SlotMap.All))
        {
            await foreach (var (_, (key, record, _)) in listing.ReadAsync(slots, default, cancellationToken))
            {
                if (++count == PageStates)
                {
                    LogVerifying(provider, index.Stored.Name);
                }

                if (count > limit)
                {
                    return (null, false);
                }

                var grain = IndexGroups.GrainOf(index.Stored, key.Span);
                if (
                    StateIndexKeys.Find(record.IndexKeys, index.Id) is { IsPending: false } stored
                    && !stored.Is(IndexKeyList.Failed)
                    && record.Open(out var plain) is null
                    && !plain.Serializer.IsNone
                    && index.Evaluate(
                        new RaftStateRecord(
                            grain,
                            index.Declared.StateName,
                            plain.Serializer,
                            plain.Bytes,
                            "",
                            serializers
                        )
                    )
                        is (var now, null)
                    && !stored.Is(now)
                )
                {
                    return (grain, true);
                }
            }
        }

        return (null, true);
    }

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

    private sealed class Dispute
    {
        private int _notices = 1;

        /// <summary>Counts the reasons to read the history. The start of this silo is the first.</summary>
        public int Notices => Volatile.Read(ref _notices);

        /// <summary>The count before the last comparison that has left no other code.</summary>
        public int Settled { get; set; }

        /// <summary>The same for one that has found only silos of 0.6.0, and too many states.</summary>
        public int Exempted { get; set; }

        public bool IsSettled => Settled == Notices;

        public bool IsExempt => Exempted == Notices;

        /// <summary>The comparison that has begun last, or that waits for the running one.</summary>
        public Task<string?> Last { get; set; } = Task.FromResult<string?>(null);

        public bool IsWaiting { get; set; }

        public bool IsTooLarge { get; set; }

        public void Notice() => Interlocked.Increment(ref _notices);
    }
}
