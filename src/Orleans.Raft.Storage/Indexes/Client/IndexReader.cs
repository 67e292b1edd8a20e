using System.Collections.Concurrent;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Answers the queries of one provider: cuts an <see cref="IndexScan"/> into pages, and waits for short builds.</summary>
/// <param name="groups">The provider's groups.</param>
/// <param name="indexes">What this silo declares.</param>
/// <param name="needsBuilder">Told of each group that has work for a builder.</param>
/// <param name="ledger">Keeps queries away during a restore; null where there is no catalog.</param>
internal sealed class IndexReader(
    IndexGroups groups,
    LocalIndexes indexes,
    Action<RaftGroupId> needsBuilder,
    BackupLedger? ledger
) : IIndexReader
{
    // A page of large states ends early.
    private const int MaxPageBytes = 16 << 20;
    private const int CountedRows = 16_384;

    // A new cluster builds its indexes just after its start, and its first queries should not fail for that.
    private static readonly TimeSpan BuildLimit = TimeSpan.FromSeconds(5);
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(250));

    // Queries share the wait for an index, so that those during a long build fail at once.
    private readonly ConcurrentDictionary<ulong, Deadline> _waits = new();

    /// <summary>Is told how queries end; null where there is no cluster.</summary>
    public IndexWatch? Watch { get; init; }

    /// <inheritdoc/>
    public async ValueTask<IndexHits> ReadAsync(
        IndexQuery query,
        int size,
        string? token,
        CancellationToken cancellationToken
    )
    {
        var (index, local) = await FindAsync(query, cancellationToken);
        var range = RangeOf(query);
        var from = token is null ? range.From : PageToken.Decode(groups.Provider, index.Id, range, token);

        // One more shows whether there is a next page.
        var flags = FlagsOf(query) | IndexReadFlags.Payloads;
        var read = new IndexRead(IndexReadKind.Entries, index.Id, new(from, range.To), size + 1, Flags: flags);
        var scan = new IndexScan(groups, index, local, read, needsBuilder);
        return await WhenReadyAsync(index, ReadPageAsync, cancellationToken);

        async Task<IndexHits> ReadPageAsync(SlotOwners owners)
        {
            var (hits, bytes, last) = (new List<IndexHit>(), 0L, ReadOnlyMemory<byte>.Empty);
            await foreach (var (group, (position, record, _)) in scan.ReadAsync(owners, cancellationToken))
            {
                if (hits.Count == size || bytes >= MaxPageBytes)
                {
                    return new(hits, PageToken.Encode(groups.Provider, index.Id, range, IndexKeys.After(last.Span)));
                }

                var grainKey = IndexKeys.GrainKeyOf(position);
                var state = await groups.StateOfAsync(group, index, grainKey, record, cancellationToken);
                hits.Add(new IndexHit(IndexKeys.TermOf(position)[1..], state));
                (bytes, last) = (bytes + record.Payload.Length, position);
            }

            return new IndexHits(hits, NextToken: null);
        }
    }

    /// <inheritdoc/>
    public async ValueTask<long> CountAsync(IndexQuery query, CancellationToken cancellationToken)
    {
        var (index, local) = await FindAsync(query, cancellationToken);
        var read = new IndexRead(IndexReadKind.Count, index.Id, RangeOf(query), CountedRows, Flags: FlagsOf(query));
        var scan = new IndexScan(groups, index, local, read, needsBuilder);
        return await WhenReadyAsync(index, owners => scan.CountAsync(owners, cancellationToken), cancellationToken);
    }

    private static KeyRange RangeOf(IndexQuery query) =>
        new(
            (byte[])[(byte)TermKind.Value, .. query.Terms.From.Span],
            (byte[])[(byte)TermKind.Value, .. query.Terms.To.Span]
        );

    private static IndexReadFlags FlagsOf(IndexQuery query) =>
        IndexReadFlags.Complete | (query.SkipsFailed ? IndexReadFlags.SkipFailed : IndexReadFlags.None);

    private async ValueTask<(StoredIndex, LocalIndex?)> FindAsync(
        IndexQuery query,
        CancellationToken cancellationToken
    ) =>
        indexes.Find(query.Index, query.Version) is { } local
            ? (local.Stored, (LocalIndex?)local)
            : await groups.FindAsync(query.Index, query.Version, cancellationToken) switch
            {
                [] => throw groups.NoSuchIndex(query.Index, query.Version),
                [var only] => (only, default(LocalIndex)),
                _ => throw new ArgumentException(
                    $"Index '{query.Index}' (version {query.Version}) is stored with different columns. Ask a silo that "
                        + "declares it."
                ),
            };

    private async Task<T> WhenReadyAsync<T>(
        StoredIndex index,
        Func<SlotOwners, Task<T>> attempt,
        CancellationToken cancellationToken
    )
    {
        var owners = await groups.OwnersAsync(cancellationToken);
        var deadline = (Deadline?)null;
        for (var pauses = 0; ; pauses++)
        {
            var reason = IndexGroups.NeedsUpgrade;
            try
            {
                ledger?.RequireOpen();
                if (groups.KnowIndexes)
                {
                    var result = await attempt(owners);

                    // A restore may have begun during the query.
                    ledger?.RequireOpen();
                    _waits.TryRemove(index.Id, out _);
                    Watch?.OnDone(index);
                    return result;
                }
            }
            catch (IndexIncompleteException incomplete)
            {
                reason = incomplete.Message;
            }
            catch (RaftIndexNotReadyException)
            {
                Watch?.OnNotReady(index);
                throw;
            }

            Watch?.OnNotReady(index);
            var (timeout, time) = groups.Budget;
            deadline ??= _waits.GetOrAdd(index.Id, Deadline.After(timeout < BuildLimit ? timeout : BuildLimit, time));
            if (!await deadline.Value.TryPauseAsync(Pauses.After(pauses), cancellationToken))
            {
                throw new RaftIndexNotReadyException(
                    $"Index '{index.Name}' (version {index.Version}) of '{groups.Provider}' is not ready: {reason}. "
                        + "'orleans-raft index list' shows its progress."
                );
            }
        }
    }
}
