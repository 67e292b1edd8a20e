using Orleans.Configuration;
using Orleans.Raft.Storage.Feed;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Answers the queries and state feeds of clients for one provider. It trusts nothing that they send: it serves only what
/// the options have opened, and builds each query anew from the silo's own declaration. The silo's readers then check
/// page sizes, tokens and cursors, as they do for any caller.
/// </summary>
internal sealed class ClientReads
{
    private readonly string _provider;
    private readonly RaftStorageCatalog _catalog;
    private readonly IIndexReader _reader;
    private readonly ClientStates _states;
    private readonly Dictionary<(string Name, int Version), DeclaredIndex> _indexes;
    private readonly Dictionary<(string StateName, string Signature), OpenFeed> _feeds = [];

    public ClientReads(
        string provider,
        RaftGrainStorageOptions options,
        DeclaredIndexes declared,
        RaftStorageCatalog catalog,
        IIndexReader reader,
        ClientStates states
    )
    {
        _provider = provider;
        _catalog = catalog;
        _reader = reader;
        _states = states;
        _indexes = declared
            .All.Where(index => options.OpenIndexes.Contains((index.Name, index.Version)))
            .ToDictionary(static index => (index.Name, index.Version));
        foreach (var (state, read) in options.OpenFeeds)
        {
            _feeds[(state.StateName, state.Signature)] = new(catalog.FeedOf(state), state.StateType, read);
        }
    }

    public async Task<GatewayPage> ReadPageAsync(
        string name,
        GatewayQuery sent,
        PageRequest request,
        CancellationToken cancellationToken
    )
    {
        var index = Admit(name, sent);
        var query = QueryOf(index, sent) with { Result = ResultFor(index, sent) };
        var page = await _reader.ReadPageAsync(query, request, cancellationToken);
        var type = index.Target.StateType;
        var version = StateVersions.Of(type);
        return new([.. page.Hits.Select(ResultOf)], page.NextToken);

        GatewayState ResultOf(IndexHit hit)
        {
            var record = hit.Record;
            if (!sent.WantsStates)
            {
                return new(record.GrainId);
            }

            var state = _states.CanSendAsStored(record, version)
                ? record.Payload
                : _states.Serialize(hit.State ?? index.StateOf(record), type);
            var digests = _states.DigestsOf(state, type, sent.Build);
            return new(record.GrainId, record.ETag, state, hit.IndexKey, digests);
        }
    }

    public async Task<long> CountAsync(string name, GatewayQuery sent, CancellationToken cancellationToken) =>
        await _reader.CountAsync(QueryOf(Admit(name, sent), sent), cancellationToken);

    public async Task<byte[]> TotalAsync(
        string name,
        GatewayQuery sent,
        TotalsPlan plan,
        CancellationToken cancellationToken
    )
    {
        var index = Admit(name, sent);
        if (!IsPlace(plan.GroupedBy, index.Columns.Length) || !IsPlace(plan.Value, index.Declaration.Values.Length))
        {
            throw new ArgumentException(
                $"Index {index} lacks a column of the client's aggregate. Give the client the silos' declaration."
            );
        }

        var totals = await _reader.TotalAsync(QueryOf(index, sent), plan, cancellationToken);
        return totals.Encode();

        static bool IsPlace(int? place, int count) => place is null || (place >= 0 && place < count);
    }

    public async Task<GatewayChanges> ReadChangesAsync(
        string stateName,
        string signature,
        string? cursor,
        CancellationToken cancellationToken
    )
    {
        if (!_feeds.TryGetValue((stateName, signature), out var feed))
        {
            throw new RaftException(
                $"Raft grain storage '{_provider}' has not opened the state feed of {signature} to clients. On all "
                    + $"silos, pass the client's declaration to {nameof(RaftGrainStorageOptions)}."
                    + $"{nameof(RaftGrainStorageOptions.OpenFeedToClients)}."
            );
        }

        var page = await _catalog.ChangesAsync(feed.Reader, cursor, cancellationToken);
        var version = StateVersions.Of(feed.StateType);
        return new([.. page.Changes.Select(ChangeOf)], page.Cursor, page.IsReset, page.HasMore);

        GatewayState ChangeOf(RaftChangedState change)
        {
            if (change.Record is not { } record)
            {
                return new(change.GrainId);
            }

            var state = _states.CanSendAsStored(record, version)
                ? record.Payload
                : _states.Serialize(feed.Read(record), feed.StateType);
            var digests = _states.DigestsOf(state, feed.StateType, clientBuild: null);
            return new(record.GrainId, record.ETag, state, Digests: digests);
        }
    }

    private static IndexQuery QueryOf(DeclaredIndex index, GatewayQuery sent)
    {
        var filter = new IndexKeyFilter(index.Name, index.Columns);
        foreach (var condition in sent.Conditions ?? [])
        {
            filter = filter.With(condition);
        }

        var all = new IndexQuery(index.Name, index.Version, IndexKeyRange.All, sent.SkipsFailed);
        return all.With(filter) with { IsReversed = sent.IsReversed };
    }

    // The silo deserializes a state only to take it out of Orleans' class, or to learn whether that fails.
    private static IndexResult ResultFor(DeclaredIndex index, GatewayQuery sent)
    {
        if (!sent.WantsStates)
        {
            return IndexResult.Id;
        }

        return index.Wrapper is not null || sent.SkipsFailed ? IndexResult.State : IndexResult.Record;
    }

    // An index that is closed and one that does not exist get the same answer.
    private DeclaredIndex Admit(string name, GatewayQuery sent)
    {
        ArgumentNullException.ThrowIfNull(sent);
        if (!_indexes.TryGetValue((name, sent.Version), out var index))
        {
            throw new RaftException(
                $"Raft grain storage '{_provider}' has not opened index '{name}' (version {sent.Version}) to clients. "
                    + $"On all silos, add it to {nameof(RaftGrainStorageOptions)}.{nameof(RaftGrainStorageOptions.Indexes)}, "
                    + $"and pass it to {nameof(RaftGrainStorageOptions.OpenToClients)}."
            );
        }

        if (sent.Signature != index.Declaration.Signature)
        {
            throw new ArgumentException(
                $"The client declares index {index} as \"{sent.Signature}\", and the silo as "
                    + $"\"{index.Declaration.Signature}\". Give both the same declaration, and raise its version when "
                    + "you change it."
            );
        }

        return index;
    }

    private sealed record OpenFeed(FeedReader Reader, Type StateType, Func<RaftStateRecord, object?> Read);
}
