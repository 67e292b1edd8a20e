using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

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
/// the index is <em>disputed</em>, which the catalog tells all silos. Each query of it first compares again, and fails
/// if a state differs or there are too many. The first comparison after the other code has stopped ends the dispute,
/// and has the index built again if need be.
/// </para>
/// </remarks>
internal sealed partial class SelectorCheck(string provider, IServiceProvider services)
{
    private const int PageStates = 512;

    // So many states are compared for a query while other code still writes.
    private const int MaxStatesPerQuery = 10_000;

    // The hash of the code that has filled an index whose entries could not be compared. No silo has it.
    private const string Unknown = "unknown";

    private static readonly TimeSpan QueryLimit = TimeSpan.FromSeconds(5);

    private readonly ILogger _logger = services.GetRequiredService<ILogger<ReleaseGuard>>();
    private readonly ConcurrentDictionary<LocalIndex, Dispute> _disputes = new();

    // The indexes that this silo has found disputed at its start, and whether the other silos must learn of that.
    private readonly ConcurrentDictionary<LocalIndex, bool> _disputed = new();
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

    private KindMetadataStore Metadata => field ??= new(Host);

    /// <summary>Whether a history has only other code for one of the indexes.</summary>
    public bool HasChanged(ReleaseHistory history) =>
        history.Selectors is { } known && Codes.Values.Except(known).Any(code => OthersThan(code, known) is not []);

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

        foreach (var (index, code) in Codes)
        {
            if (OthersThan(code, [.. next]) is [_, ..] others)
            {
                _disputed[index] = !others.All(static one => one.EndsWith(Unknown, StringComparison.Ordinal));
            }
        }

        check.History = next.SequenceEqual(known) ? check.History : check.History with { Selectors = [.. next] };
    }

    /// <summary>
    /// Tells the other silos of this one's disputes. Call it after the history is stored, before any write.
    /// </summary>
    public Task AnnounceAsync(CancellationToken cancellationToken) =>
        _disputed.Where(static one => one.Value).Select(one => $"{provider} {Codes[one.Key]} {Host.Silo}").ToList()
            is [_, ..] own
            ? Metadata.ChangeAsync(
                one => one with { ChangedSelectors = [.. (one.ChangedSelectors ?? []).Union(own)] },
                cancellationToken
            )
            : Task.CompletedTask;

    /// <summary>Ends the disputes whose other code has stopped.</summary>
    public Task SettleAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_disputed.Keys.Select(CompareSoonAsync)).WaitAsync(cancellationToken);

    /// <summary>Completes when a query may read an index.</summary>
    /// <exception cref="RaftIndexNotReadyException">Its entries may be those of other selectors.</exception>
    public async ValueTask AdmitAsync(LocalIndex index, CancellationToken cancellationToken)
    {
        if (!_disputed.ContainsKey(index) && (AnnouncedOf(index) is [] || !Codes.ContainsKey(index)))
        {
            return;
        }

        var comparing = CompareSoonAsync(index);
        comparing.Ignore();
        await comparing.CompletesWithinAsync(QueryLimit, Host.Time, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        if ((comparing.IsCompleted ? await comparing : "Its entries are being compared with the states.") is { } reason)
        {
            throw new RaftIndexNotReadyException(
                $"Index {index} of '{provider}' is not ready, because the code of its selectors has changed. {reason}"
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

    private string[] AnnouncedOf(LocalIndex index) =>
        Host.IsOpen && Metadata.Known.ChangedSelectors is { } all
            ? Array.FindAll(all, one => one.StartsWith($"{provider} {index.Id:x16} ", StringComparison.Ordinal))
            : [];

    private IEnumerable<string> InUse(ReleaseHistory history) =>
        from other in history.Releases ?? []
        where other.Silos.Any(silo => silo != Host.Silo && !Host.Peers.IsGone(silo))
        from code in other.Selectors ?? []
        select code;

    // A comparison must begin after the query that it serves. All that come while one runs share the next.
    private Task<string?> CompareSoonAsync(LocalIndex index)
    {
        var dispute = _disputes.GetOrAdd(index, static _ => new());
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

        // A silo announces only what the history has, so the history is read second.
        var announced = AnnouncedOf(index);
        var history = (await Store.ReadAsync(RaftReadOptions.Linearizable, none)).History;
        var others = OthersThan(Codes[index], history.Selectors ?? []);
        if (others.Intersect(InUse(history)).Any())
        {
            var (differing, isComplete) = dispute.IsTooLarge
                ? (null, false)
                : await FindStaleAsync(index, MaxStatesPerQuery, none);
            dispute.IsTooLarge = !isComplete;
            return differing is not null ? $"Another release has given grain {differing} other entries. {Later}"
                : isComplete ? null
                : $"It has too many states to compare them for each query. {Later}";
        }

        if (others is not [])
        {
            if (await FindStaleAsync(index, long.MaxValue, none) is ({ } grain, _))
            {
                await services
                    .GetRequiredKeyedService<IRaftIndexManagement>(provider)
                    .RebuildAsync(index.Stored.Name, index.Stored.Version, none);
                LogRebuilding(provider, index.Stored.Name, grain);
            }

            await Store.ChangeAsync(
                now =>
                    now with
                    {
                        Selectors = [.. (now.Selectors ?? []).Union([Codes[index]]).Except(others.Except(InUse(now)))],
                    },
                none
            );
        }

        if (announced is not [])
        {
            await Metadata.ChangeAsync(
                one =>
                    one with
                    {
                        ChangedSelectors = one.ChangedSelectors?.Except(announced).ToArray() is [_, ..] rest
                            ? rest
                            : null,
                    },
                none
            );
        }

        _disputed.TryRemove(index, out _);
        return null;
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
        /// <summary>The comparison that has begun last, or that waits for the running one.</summary>
        public Task<string?> Last { get; set; } = Task.FromResult<string?>(null);

        public bool IsWaiting { get; set; }

        public bool IsTooLarge { get; set; }
    }
}
