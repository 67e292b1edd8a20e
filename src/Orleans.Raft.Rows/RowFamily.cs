using System.Runtime.CompilerServices;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// A feature's rows, spread over a family of Raft groups. This is the side of the silo that reads and writes them.
/// </summary>
/// <remarks>
/// Each row's key contains a hash (<see cref="RowKey"/>). The hash selects one of 4,096 slots, and each slot belongs to
/// one group. A command names a row, goes to the group of that row's slot, and is applied there by the feature's
/// <see cref="IRowMachine"/>, which can change any rows of the same slot atomically. Reads return ranges of rows, in pages.
/// The feature never sees a group. If one refuses a slot, this class finds the owner and tries again.
/// </remarks>
/// <param name="name">The family's name.</param>
/// <param name="factory">Has its groups.</param>
/// <param name="metadataStore">Tells whether a restore is under way; null where there is no catalog.</param>
internal sealed class RowFamily(string name, IRaftGroupFactory factory, ClusterMetadataStore? metadataStore)
{
    // A listing holds a page of every group.
    private const int ListingBytes = 8 << 20;
    private const int LeastPageBytes = 4 << 10;

    private volatile HashRing? _ring;

    public string Name => name;

    /// <summary>False while a restore is incomplete. Valid once the groups have been found.</summary>
    public bool IsOpen => metadataStore?.WhyClosed is null;

    /// <summary>The groups that own its slots.</summary>
    public async ValueTask<SlotOwners> OwnersAsync(CancellationToken cancellationToken) =>
        (await RingAsync(cancellationToken)).Owners;

    /// <summary>Tells the group of a row's key.</summary>
    public async Task<Func<ReadOnlyMemory<byte>, RaftGroupId>> FindGroupsAsync(CancellationToken cancellationToken)
    {
        var ring = await RingAsync(cancellationToken);
        return key => ring.GroupOf(RowKey.HashOf(key.Span)).Id;
    }

    /// <summary>Call this before serving a grain (docs/safety/backups.md#restoring).</summary>
    /// <exception cref="RaftUnavailableException">A restore is incomplete.</exception>
    public async ValueTask RequireOpenAsync(CancellationToken cancellationToken)
    {
        // The restore itself erases events and journals.
        if (metadataStore is not null && !Cluster.EmptiedGroups.IsInRestore)
        {
            await RingAsync(cancellationToken);
            metadataStore.RequireOpen();
        }
    }

    /// <summary>Lets the group of a command's key decide it. The result is <c>Done</c> or <c>NoMatch</c>.</summary>
    /// <exception cref="OutcomeUnknownException">It may have been applied.</exception>
    /// <exception cref="RaftException">Nothing was changed.</exception>
    public ValueTask<RowAnswer> ProposeAsync(RowCommand command, CancellationToken cancellationToken) =>
        ProposeAsync(command, skipsLine: false, cancellationToken);

    /// <summary>The same, for upkeep that must not wait behind a burst of callers.</summary>
    public async ValueTask<RowAnswer> ProposeAsync(
        RowCommand command,
        bool skipsLine,
        CancellationToken cancellationToken
    )
    {
        var ring = await RingAsync(cancellationToken);
        var encoded = command.Encode();
        var held = 2 * (command.SourceBytes ?? command.Content.Length);
        var hash = RowKey.HashOf(command.Key.Span);
        for (SlotOwnerWait? wait = null; ; )
        {
            var group = ring.GroupOf(hash);
            var bytes = await (
                skipsLine && group is RaftGroup own
                    ? own.ProposeAtOnceAsync(encoded, cancellationToken)
                    : RaftGroup.ProposeAsync(group, encoded, held, cancellationToken)
            );
            if (!RowAnswer.TryDecode(bytes, out var answer))
            {
                throw new OutcomeUnknownException(
                    $"A command was decided by group {group.Id}, and its answer of {bytes.Length} bytes can't be read. "
                        + "Do all silos run the same release?"
                );
            }

            switch (answer.Result)
            {
                case RowResult.Done or RowResult.NoMatch:
                    return answer;
                case RowResult.NotOwned:
                    wait ??= ring.Owners.BeginWait();
                    await ring.Owners.FollowAsync(group.Id, (int)(hash >> RowKey.SlotShift), wait, cancellationToken);
                    break;
                default:
                    throw new RaftException(
                        $"Group {group.Id} answered {answer.Result} to a command; nothing was changed. Do all silos run "
                            + "the same release?"
                    );
            }
        }
    }

    /// <summary>All rows of some ranges in one slot, in ascending order and as of one moment.</summary>
    /// <param name="hash">The hash in their keys.</param>
    /// <param name="ranges">In ascending order.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public Task<List<Row>> ReadAsync(uint hash, KeyRange[] ranges, CancellationToken cancellationToken) =>
        FollowAsync(
            (ring, token) => RowRangeReader.ReadAsync(PinnedViewReads.Of(ring.GroupOf(hash)), ranges, token),
            cancellationToken
        );

    /// <summary>
    /// The same rows, with each page as of its own moment. That needs no view, of which a replica has only a few.
    /// </summary>
    public IAsyncEnumerable<Row> ReadLiveAsync(uint hash, KeyRange[] ranges, CancellationToken cancellationToken) =>
        PagesAsync(new RowQuery(ranges, RowRangeReader.PageBytes) { IsLive = true }, query =>
            FollowAsync((ring, token) => AskAsync(ring.GroupOf(hash), query, token), cancellationToken)
        );

    /// <summary>
    /// The rows of a range of names, from all groups and in ascending order. Each page is as of its own moment. A group
    /// that does not answer fails the listing, so it is never incomplete.
    /// </summary>
    public async IAsyncEnumerable<Row> ListAsync(
        KeyRange range,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var owners = await OwnersAsync(cancellationToken);
        var groups = owners.PartsOf(SlotMap.All).Count;
        var pageBytes = Math.Clamp(ListingBytes / groups, LeastPageBytes, RowRangeReader.PageBytes);
        var listing = new SlotListing<Row>(
            owners,
            after => new RowQuery([range], pageBytes, After: after) { IsLive = true }.Encode(),
            static (group, bytes) =>
            {
                var page = RowRangeReader.Decode(group, bytes);
                return page.Index == RowAnswer.More
                    ? new(page.Rows, page.Rows[^1].Key, IsLast: false)
                    : new(page.Rows, default, IsLast: true);
            },
            static row => row.Key
        );
        await foreach (var (_, row) in listing.ReadAsync(SlotMap.All, default, cancellationToken))
        {
            yield return row;
        }
    }

    /// <summary>All rows of a table that sorts by slot, from all groups. Each page is as of its own moment.</summary>
    public Task<List<Row>> ReadTableAsync(byte table, CancellationToken cancellationToken)
    {
        return FollowAsync(ReadGroupsAsync, cancellationToken);

        // A group refuses a range that has a slot of another one.
        async Task<List<Row>> ReadGroupsAsync(HashRing ring, CancellationToken token)
        {
            var rows = new List<Row>();
            foreach (var (group, slots) in ring.Owners.PartsOf(SlotMap.All))
            {
                var range = new KeyRange(StartOf(slots.First), StartOf(slots.Last + 1));
                var query = new RowQuery([range], RowRangeReader.PageBytes) { IsLive = true };
                rows.AddRange(await PagesAsync(query, page => AskAsync(group, page, token)).ToListAsync(token));
            }

            return rows;
        }

        byte[] StartOf(int slot) =>
            slot == SlotMap.Count ? [(byte)(table + 1)] : RowKey.Create(table, (uint)slot << RowKey.SlotShift, []);
    }

    /// <summary>All rows as records, group by group. Each group is read as of one log index.</summary>
    /// <param name="before">How far an earlier run has come.</param>
    /// <param name="recordOf">Converts a row.</param>
    /// <param name="cancellationToken">Ends the export.</param>
    public async IAsyncEnumerable<RecordsPage> ExportAsync(
        ExportPosition before,
        Func<Row, RaftStateRecord> recordOf,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var owners = await OwnersAsync(cancellationToken);
        await foreach (var page in SlotExport.ReadAsync(owners, before, PagesOf, cancellationToken))
        {
            yield return page;
        }

        IAsyncEnumerable<BarrierViewPage> PagesOf(IReplicaReads group) =>
            RowRangeReader
                .ReadPagesAsync(group, [KeyRange.All], isExport: true, cancellationToken)
                .OneAheadAsync()
                .Select(page => new BarrierViewPage([.. page.Rows.Select(recordOf)], page.Index, page.IsLast));
    }

    /// <summary>Runs a read on the ring. If a group refuses a slot, waits for the slot's new owner and retries.</summary>
    public async Task<T> FollowAsync<T>(
        Func<HashRing, CancellationToken, Task<T>> read,
        CancellationToken cancellationToken
    )
    {
        var ring = await RingAsync(cancellationToken);
        for (SlotOwnerWait? wait = null; ; )
        {
            try
            {
                return await read(ring, cancellationToken);
            }
            catch (SlotElsewhereException refusal)
            {
                await ring.Owners.FollowAsync(refusal.Group, null, wait ??= ring.Owners.BeginWait(), cancellationToken);
            }
        }
    }

    private static async IAsyncEnumerable<Row> PagesAsync(RowQuery query, Func<RowQuery, Task<RowAnswer>> ask)
    {
        while (true)
        {
            var page = await ask(query);
            foreach (var row in page.Rows)
            {
                yield return row;
            }

            if (page.Index != RowAnswer.More)
            {
                yield break;
            }

            query = query with { After = page.Rows[^1].Key };
        }
    }

    private static async Task<RowAnswer> AskAsync(IRaftGroup group, RowQuery query, CancellationToken token) =>
        RowRangeReader.Decode(group.Id, await group.ReadAsync(query.Encode(), RaftReadOptions.Linearizable, token));

    private async ValueTask<HashRing> RingAsync(CancellationToken cancellationToken) =>
        _ring ??= new HashRing(await GroupFamily.FindAsync(factory, name, cancellationToken));
}
