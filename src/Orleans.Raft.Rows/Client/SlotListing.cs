using System.Runtime.CompilerServices;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Rows;

/// <summary>A page of a listing.</summary>
/// <param name="Items">In the order of their keys. There may be none although it is not the last page.</param>
/// <param name="End">The key after which the next page begins.</param>
/// <param name="IsLast">Whether the group has no more.</param>
internal readonly record struct ListedPage<T>(IReadOnlyList<T> Items, ReadOnlyMemory<byte> End, bool IsLast);

/// <summary>
/// Merges the sorted pages of a family's groups into one sorted stream, and holds one page of each group at a time. Each
/// page is as of its own moment.
/// <para>
/// A cursor stands for a range of slots. If a page covers only a part of it, the group has been split meanwhile, and a new
/// cursor continues the rest at the same key. So each row is listed once (docs/safety/splits.md#split-listings).
/// </para>
/// </summary>
/// <param name="owners">The family's groups.</param>
/// <param name="queryAfter">Encodes the query for the page after a key.</param>
/// <param name="decode">Decodes a group's answer.</param>
/// <param name="keyOf">Gets an item's key.</param>
internal sealed class SlotListing<T>(
    SlotOwners owners,
    Func<ReadOnlyMemory<byte>, byte[]> queryAfter,
    Func<RaftGroupId, ReadOnlyMemory<byte>, ListedPage<T>> decode,
    Func<T, ReadOnlyMemory<byte>> keyOf
)
{
    private const int Parallelism = 64;

    private static readonly Comparer<ReadOnlyMemory<byte>> KeyOrder = Comparer<ReadOnlyMemory<byte>>.Create(
        static (left, right) => left.Span.SequenceCompareTo(right.Span)
    );

    /// <summary>How pages are read.</summary>
    public RaftReadOptions Options { get; init; } = RaftReadOptions.Linearizable;

    /// <summary>The items after a key. A group that does not answer fails the listing, so it is never incomplete.</summary>
    /// <param name="slots">All slots, or one of the ranges of <see cref="SlotOwners.PartsOf"/>.</param>
    /// <param name="after">Empty for all items.</param>
    /// <param name="cancellationToken">Ends the listing.</param>
    public async IAsyncEnumerable<(RaftGroupId Group, T Item)> ReadAsync(
        SlotRange slots,
        ReadOnlyMemory<byte> after,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var heads = new PriorityQueue<Cursor, ReadOnlyMemory<byte>>(KeyOrder);
        var unread = new Queue<Cursor>(CursorsOf(slots, after));
        while (true)
        {
            // No item is returned while a cursor's next key is unknown.
            while (unread.Count > 0)
            {
                var some = Enumerable
                    .Range(0, Math.Min(unread.Count, Parallelism))
                    .Select(_ => unread.Dequeue())
                    .ToArray();
                var forks = await Task.WhenAll(some.Select(cursor => FillAsync(cursor, cancellationToken)));
                foreach (var cursor in some.Concat(forks.SelectMany(static added => added)))
                {
                    Place(cursor);
                }
            }

            if (!heads.TryDequeue(out var next, out _))
            {
                yield break;
            }

            cancellationToken.ThrowIfCancellationRequested();
            yield return (next.Group.Id, next.Page.Items[next.Position++]);
            Place(next);
        }

        void Place(Cursor cursor)
        {
            if (cursor.Position < cursor.Page.Items.Count)
            {
                heads.Enqueue(cursor, keyOf(cursor.Page.Items[cursor.Position]));
            }
            else if (!cursor.Page.IsLast)
            {
                unread.Enqueue(cursor);
            }
        }
    }

    private Cursor[] CursorsOf(SlotRange slots, ReadOnlyMemory<byte> after) =>
        [.. owners.PartsOf(slots).Select(part => new Cursor(part.Group, part.Slots, new([], after, IsLast: false)))];

    // Reads a cursor's next page. Returns the cursors of the slots that its group no longer has.
    private async Task<Cursor[]> FillAsync(Cursor cursor, CancellationToken cancellationToken)
    {
        var group = cursor.Group;
        var wanted = cursor.Slots;
        var after = cursor.Page.End;
        var query = queryAfter(after);
        var options = Options;
        var wait = (SlotOwnerWait?)null;
        while (true)
        {
            var bytes = await group.ReadAsync(query, options, cancellationToken);
            var shown = SplitCodec.TryUnlabel(ref bytes, out var named) ? named : owners.Family.FirstSlotsOf(group.Id);
            if (shown is { } slots && slots.Last <= wanted.Last)
            {
                cursor.Page = decode(group.Id, bytes);
                cursor.Slots = slots;
                cursor.Position = 0;
                if (slots.Last == wanted.Last)
                {
                    return [];
                }

                await owners.FindFirstAsync(slots.Last + 1, cancellationToken);
                return CursorsOf(SlotRange.Of(slots.Last + 1, wanted.Last), after);
            }

            // The local replica is from before a split that this silo knows of, or the group was just recovered.
            if (options == RaftReadOptions.Linearizable)
            {
                await (wait ??= owners.BeginWait()).PauseAsync(group.Id, wanted.First, cancellationToken);
            }

            options = RaftReadOptions.Linearizable;
        }
    }

    private sealed class Cursor(IRaftGroup group, SlotRange slots, ListedPage<T> page)
    {
        public IRaftGroup Group => group;

        public SlotRange Slots { get; set; } = slots;

        public ListedPage<T> Page { get; set; } = page;

        public int Position { get; set; }
    }
}
