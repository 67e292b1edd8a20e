using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>All checks that a silo's release must pass in a cluster, in their order.</summary>
internal sealed partial class ClusterCheck(
    Release release,
    GroupRouter router,
    SelectorCheck selectors,
    IFeatureHost host,
    ILogger logger
)
{
    // How many states of a kind show which serializers an earlier version of this product has used for it.
    private const int SurveyedStates = 1000;
    private const int StatesPerReport = 100_000;

    private readonly HistoryStore _store = new(router);
    private readonly RenameCheck _renames = new(release);

    // What the start has not found is not searched for again.
    private StateSearch? _search;
    private bool _hasListedTypes;
    private volatile bool _hasSearched;

    public KindMetadataStore Metadata => field ??= new(host);

    public SelectorCheck Selectors => selectors;

    /// <summary>Whether a result has depended on the stored states.</summary>
    public bool HasSearched => _hasSearched;

    /// <summary>What the classes alone show.</summary>
    public ReleaseCheck CheckClasses(StateSerializer writer, ReleaseCheck? check = null)
    {
        check ??= new(ReleaseHistory.Empty);
        check.Refusals.AddRange(release.FaultsWith(writer));
        return check;
    }

    /// <summary>The check of a provider that has no groups yet.</summary>
    public ReleaseCheck CheckNewProvider(StateSerializer writer)
    {
        var check = CheckClasses(writer);
        CheckProviders(check, ReleaseHistory.Empty);
        return check;
    }

    /// <summary>Compares the release with a history.</summary>
    /// <param name="history">What earlier releases have recorded.</param>
    /// <param name="writer">The serializer with which the release writes.</param>
    /// <param name="seesStates">False if the groups do not answer, so that any state may be stored.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    public async Task<ReleaseCheck> RunAsync(
        ReleaseHistory history,
        StateSerializer writer,
        bool seesStates,
        CancellationToken cancellationToken
    )
    {
        var id = release.IdOf(writer, Selectors.Codes.Values);
        var isRunning = (history.Releases ?? []).Any(one => one.Id == id && one.Silos.Any(IsAlive));
        var search = StateSearch.Blind;
        if (seesStates)
        {
            _search = new(kind => ListAsync(kind, writer, cancellationToken), _search);
            search = _search;
        }

        if (seesStates && !_hasListedTypes && release.Opened.DependOnArguments)
        {
            await foreach (var type in _store.ListTypesAsync(cancellationToken))
            {
                release.Opened.AddKindsOf(type);
            }

            _hasListedTypes = true;
        }

        var check = CheckClasses(writer, await release.CheckAsync(history, writer, search, isRunning));
        if (!isRunning)
        {
            CheckProviders(check, history);
            await _renames.CheckKindsAsync(check, history, PreviousKinds(history), search);
        }

        if (!seesStates)
        {
            check.IsKnown &= !Selectors.HasChanged(history);
            return check;
        }

        await release.Writers.CheckAsync(check, writer, search, serializer =>
        {
            LogSearchingAll(release.Provider, serializer);
            return _store.ListAsync(serializer, cancellationToken);
        });
        if (check.Refusal is null)
        {
            await Selectors.CheckAsync(check, search, isRunning, cancellationToken);
        }

        if (release.Kinds.Count + Selectors.Codes.Count == 0 && history.ReleaseOf(host.Silo) is null)
        {
            return check;
        }

        check.History = check.History.WithSilo(
            host.Silo,
            new(id, [.. release.Kinds.Select(static one => one.Name)], []) { Selectors = [.. Selectors.Codes.Values] }
        );

        // A deployment or a rollback is recorded before its first write, because the next check must know that it has
        // run.
        check.IsKnown &= isRunning && !Selectors.HasChanged(history);
        return check;
    }

    /// <summary>
    /// Tells the catalog of the kinds whose states have come otherwise than by a write, as by a restore.
    /// </summary>
    public async Task AnnounceStoredKindsAsync(CancellationToken cancellationToken)
    {
        var stored = new List<KindName>();
        var kinds = release.Kinds.Select(static one => one.Name);
        foreach (var kind in kinds.Where(one => !Metadata.Known.Has(release.Provider, one)))
        {
            var states = _store.ListAsync(kind, RaftReadOptions.Linearizable, cancellationToken);
            if (await states.AnyAsync(cancellationToken))
            {
                stored.Add(kind);
            }
        }

        if (stored.Count > 0)
        {
            await Metadata.ChangeAsync(one => one.With(release.Provider, stored), cancellationToken);
        }
    }

    /// <summary>
    /// A cluster of 0.5.0 has no history, and may have states from before a change of the serializer.
    /// </summary>
    public async Task<ReleaseHistory> SampleFormerSerializersAsync(StateSerializer writer, CancellationToken stopping)
    {
        var firsts = await FamilyMetadata.FindStatesAsync(router, stopping);
        if (firsts is [])
        {
            return ReleaseHistory.Empty;
        }

        var history = release.Writers.Add(
            ReleaseHistory.Empty,
            release.Serializers.RegisteredIds.Concat(firsts.Select(static one => one.Serializer))
        );
        foreach (var state in release.Kinds)
        {
            var used = await _store
                .ListAsync(state.Name, RaftReadOptions.Linearizable, stopping)
                .Take(SurveyedStates)
                .Select(static one => one.Record.Serializer)
                .Distinct()
                .ToListAsync(stopping);
            var former = used.Where(one => one != writer.SerializerId)
                .Select(release.Serializers.Find)
                .OfType<StateSerializer>();
            var samples = (
                await Task.WhenAll(former.Select(one => release.Samples.SampleOfAsync(state, one)))
            ).OfType<ClassSample>();
            history = release
                .Writers.Add(history, used)
                .With(
                    history.Of(state.Name) with
                    {
                        Samples = [.. samples.Where(static one => one.Members is not [])],
                    }
                );
        }

        return history;
    }

    private void CheckProviders(ReleaseCheck check, ReleaseHistory history) =>
        _renames.CheckProviders(
            check,
            history,
            from provider in Metadata.Known.StoredKinds ?? []
            where provider.Key != release.Provider && host.Catalog?.FamilyOf(provider.Key) is not null
            from kind in provider.Value
            select (provider.Key, kind)
        );

    // A holder keeps its name. A worker may not, and then replaces the workers that differ from it only by renamed
    // kinds.
    private IEnumerable<KindName> PreviousKinds(ReleaseHistory history)
    {
        if (history.ReleaseOf(host.Silo) is { } previous)
        {
            return previous.Kinds;
        }

        if (IsHolder(host.Silo))
        {
            return history.Releases is null ? history.Kinds.Select(static one => one.Name) : [];
        }

        var own = release.Kinds.Select(static one => one.Name).ToHashSet();
        var replaced = history.Releases?.LastOrDefault(one =>
            !one.Silos.Any(IsHolder)
            && one.Kinds.Length == own.Count
            && own.Except(one.Kinds).All(kind => !history.Has(kind))
        );
        return replaced?.Kinds ?? [];
    }

    private bool IsHolder(string silo) =>
        host.Catalog?.Silos.Any(one => one.Silo == silo && Holders.Includes(one)) is true;

    private bool IsAlive(string silo) => silo == host.Silo || !host.Peers.IsGone(silo);

    private IAsyncEnumerable<KeyedRecord> RecordsOf(KindName kind, CancellationToken cancellationToken)
    {
        if (!OpenedKinds.Includes(kind))
        {
            return _store.ListAsync(kind, RaftReadOptions.Linearizable, cancellationToken);
        }

        return _store
            .ListTypesAsync(cancellationToken)
            .Where(type => $"{Rows.GrainClasses.DefinitionOf(type)}" == kind.GrainType)
            .SelectMany(type => _store.ListAsync(type, cancellationToken))
            .Where(one =>
                RecordKey.TryParse(one.Key.Span, out var grain, out var name)
                && release.Opened.MayBeOf(kind, grain.Type, name)
            );
    }

    // A record of the 0.1.0 preview does not name its serializer.
    private async IAsyncEnumerable<StoredPayload> ListAsync(
        KindName kind,
        StateSerializer writer,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        _hasSearched = true;
        var count = 0L;
        LogSearching(release.Provider, kind, count);
        await foreach (var (_, record) in RecordsOf(kind, cancellationToken))
        {
            var bytes = record.Open(out var plain) is null ? plain.Bytes : default;
            yield return new(
                record.Serializer.IsNone ? release.Serializers.SerializerIdOf(writer, bytes) : record.Serializer,
                record.Operation.Layout,
                bytes
            );
            if (++count % StatesPerReport == 0)
            {
                LogSearching(release.Provider, kind, count);
            }
        }
    }

    [LoggerMessage(
        4,
        LogLevel.Information,
        "Raft grain storage '{Name}': {Kind} has changed. Looking for affected states; {Count} are done."
    )]
    private partial void LogSearching(string name, KindName kind, long count);

    [LoggerMessage(
        7,
        LogLevel.Information,
        "Raft grain storage '{Name}': this release lacks {Serializer}. Looking for stored states that it has written."
    )]
    private partial void LogSearchingAll(string name, SerializerId serializer);
}
