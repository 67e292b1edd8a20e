using System.Collections.Concurrent;
using Google.Protobuf;
using Orleans.Raft.Storage.Feed;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Releases;

/// <summary>What a comparison has found. If it is nothing, all entries are those of this silo's selectors.</summary>
/// <param name="Different">A grain that has other entries.</param>
/// <param name="Incomplete">Why some states can't be compared yet.</param>
internal sealed record Compared(GrainId? Different = null, string? Incomplete = null)
{
    public static Compared Same { get; } = new();
}

/// <summary>
/// Compares an index with this silo's selectors again and again, and reads only the states that were written in between
/// (docs/safety/indexes.md#selectors).
/// </summary>
/// <remarks>
/// <para>
/// It is a consumer of the feed, with one <b>cursor</b> for each group. It starts the group's recording, passes over
/// all states once, and from then on compares those that the <see cref="FeedRows"/> name. A cursor stays before a state
/// that differs.
/// </para>
/// <para>
/// The feed names only writes, but index keys also change in two other ways. A builder gives them to a pending state,
/// so the cursor lists such states until they agree. And a rebuild, a split or a recovery replaces them. Each of those
/// changes the group's <b>stamp</b>, and a cursor counts only for the stamp with which it began.
/// </para>
/// </remarks>
/// <param name="index">The index.</param>
/// <param name="groups">The provider's groups.</param>
/// <param name="keys">Compares single states.</param>
/// <param name="retention">How long the groups keep their changes.</param>
internal sealed class SelectorComparison(LocalIndex index, IndexGroups groups, StoredKeys keys, TimeSpan retention)
{
    private const int Parallelism = 64;
    private const int KeysPerStep = 2 * IndexPage.MaxPending;

    // A group needs a second attempt only if its stamp changes, or if its recording ends.
    private const int MaxAttempts = 4;

    private readonly ConcurrentDictionary<RaftGroupId, Cursor> _cursors = new();

    private IndexRead Definition => new(IndexReadKind.Definition, index.Id);

    /// <summary>Whether a comparison may have work. It wakes no group, except to keep its recording going.</summary>
    public async Task<bool> HasWorkAsync(ReleaseHistory history, CancellationToken cancellationToken)
    {
        var hasWork = false;
        await groups.AskAllAsync(LookAsync, cancellationToken);
        return hasWork;

        async Task<IndexPage> LookAsync(IRaftGroup group)
        {
            var page = await IndexGroups.ReadAsync(group, Definition, cancellationToken, RaftReadOptions.Local);
            var cursor = _cursors.GetValueOrDefault(group.Id, Cursor.None);
            if (cursor.Stamp != StampOf(page, history) || !await IsIdleAsync(group, cursor))
            {
                hasWork = true;
            }

            return page;
        }

        async Task<bool> IsIdleAsync(IRaftGroup group, Cursor cursor)
        {
            if (!cursor.IsFinished)
            {
                return cursor.Stamp is null;
            }

            var changes = await ReadChangesAsync(group, cursor.Part, RaftReadOptions.Local, cancellationToken);
            return changes is not null && changes.End == cursor.Part.Position;
        }
    }

    /// <summary>Compares all that was stored before the call.</summary>
    /// <param name="history">The history, as read after the caller's query has begun.</param>
    /// <param name="cancellationToken">Ends the comparison. The next one continues it.</param>
    public async Task<Compared> CompareAsync(ReleaseHistory history, CancellationToken cancellationToken)
    {
        var found = new ConcurrentQueue<Compared>();
        await groups.AskAllAsync(AskAsync, cancellationToken);
        if (found.FirstOrDefault(static one => one.Different is not null) is { } different)
        {
            return different;
        }

        return found.FirstOrDefault(static one => one.Incomplete is not null, Compared.Same);

        async Task<IndexPage> AskAsync(IRaftGroup group)
        {
            var (page, compared) = await CompareAsync(group, history, cancellationToken);
            found.Enqueue(compared);
            return page;
        }
    }

    /// <summary>Call it when the dispute has ended, because nothing watches the stamps from then on.</summary>
    public void Forget() => _cursors.Clear();

    // Null unless the index is ready in the group.
    private string? StampOf(IndexPage page, ReleaseHistory history) =>
        page.Index is { Stage: IndexStage.Ready } built
            ? $"{page.Slots} {built.Walked} {groups.RecoveredAt} {history.LastRebuild:N}"
            : null;

    // A result counts only if the group has the same stamp before and after it.
    private async Task<(IndexPage Definition, Compared Found)> CompareAsync(
        IRaftGroup group,
        ReleaseHistory history,
        CancellationToken cancellationToken
    )
    {
        var page = await IndexGroups.ReadAsync(group, Definition, cancellationToken);
        for (var attempt = 0; attempt < MaxAttempts && StampOf(page, history) is { } stamp; attempt++)
        {
            var cursor = _cursors.GetValueOrDefault(group.Id, Cursor.None);
            if (cursor.Stamp != stamp)
            {
                cursor = await BeginAsync(group, stamp, cancellationToken);
            }

            var found = await FollowAsync(group, cursor, cancellationToken);
            page = await IndexGroups.ReadAsync(group, Definition, cancellationToken);
            if (found is not null && StampOf(page, history) == stamp)
            {
                return (page, found);
            }

            _cursors[group.Id] = Cursor.None;
        }

        _cursors[group.Id] = Cursor.None;
        return page.Result is IndexReadResult.NotOwned
            ? (page, Compared.Same)
            : (page, new(Incomplete: $"it is being built in group {group.Id}, or the states of that group are moving"));
    }

    private async Task<Cursor> BeginAsync(IRaftGroup group, string stamp, CancellationToken cancellationToken)
    {
        var start = await FeedReader.StartAsync(group, groups.Budget.Time, cancellationToken);
        var part = new FeedPart
        {
            Id = start.Id,
            Position = start.End,
            SeenTail = start.LatestTail,
            ListedUntil = ByteString.Empty,
        };
        return _cursors[group.Id] = new(stamp, part, []);
    }

    // Moves a cursor to the end of the changes and of the first pass. Null if the group does not continue it.
    private async Task<Compared?> FollowAsync(IRaftGroup group, Cursor cursor, CancellationToken cancellationToken)
    {
        while (true)
        {
            var part = cursor.Part.Clone();
            var open = cursor.Pending.ToHashSet();
            var hasMore = true;

            // Each write moves a state's change to the end, so the changes are taken before any state is read.
            while (hasMore && open.Count < KeysPerStep)
            {
                var changes = await ReadChangesAsync(group, part, RaftReadOptions.Linearizable, cancellationToken);
                if (changes is null)
                {
                    return null;
                }

                var own = changes.Keys.Where(key => index.Stored.Covers(key.Span));
                open.UnionWith(own.Select(key => ByteString.CopyFrom(key.Span[index.Stored.States.Length..])));
                part.Position = changes.End;
                part.SeenTail = changes.LatestTail;
                hasMore = changes.HasMore;
            }

            if (part.HasListedUntil)
            {
                open.UnionWith(await PassPageAsync(group, part, cancellationToken));
            }

            var (found, pending) = await CompareEachAsync(group, open, cancellationToken);
            if (found != Compared.Same)
            {
                return found;
            }

            cursor = _cursors[group.Id] = cursor with { Part = part, Pending = pending };
            if (!hasMore && !part.HasListedUntil)
            {
                return found;
            }
        }
    }

    private async Task<FeedAnswer?> ReadChangesAsync(
        IRaftGroup group,
        FeedPart part,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        var query = FeedRows.Encode(new FeedRequest { Part = part, Count = KeysPerStep });
        var answer = FeedRows.DecodeAnswer(group.Id, await group.ReadAsync(query, options, cancellationToken));
        if (answer.Id == 0)
        {
            return null;
        }

        // No query has to fail while a group takes no commands. The next read tries again.
        if (FeedReader.NeedsRenewal(answer, retention, groups.Budget.Time))
        {
            FeedReader.StartAsync(group, groups.Budget.Time, cancellationToken).Ignore();
        }

        return answer;
    }

    // Moves a part over one page of the first pass, and returns the grains of that page that do not agree.
    private async Task<List<ByteString>> PassPageAsync(
        IRaftGroup group,
        FeedPart part,
        CancellationToken cancellationToken
    )
    {
        var page = await IndexGroups.ReadAsync(group, keys.PageAt(part.ListedUntil.Memory), cancellationToken);
        if (page.Next.IsEmpty)
        {
            part.ClearListedUntil();
        }
        else
        {
            part.ListedUntil = ByteString.CopyFrom(page.Next.Span);
        }

        var open = page.Records.Where(state => keys.Match(state) is not KeyMatch.Same);
        return [.. open.Select(static state => ByteString.CopyFrom(state.Position.Span))];
    }

    private async Task<(Compared Found, List<ByteString> Pending)> CompareEachAsync(
        IRaftGroup group,
        IEnumerable<ByteString> grainKeys,
        CancellationToken cancellationToken
    )
    {
        var pending = new List<ByteString>();
        foreach (var some in grainKeys.Chunk(Parallelism))
        {
            foreach (var (grainKey, match) in some.Zip(await Task.WhenAll(some.Select(MatchAsync))))
            {
                if (match is KeyMatch.Different)
                {
                    return (new(Different: IndexGroups.GrainOf(index.Stored, grainKey.Span)), pending);
                }

                if (match is KeyMatch.Pending)
                {
                    pending.Add(grainKey);
                }
            }
        }

        return pending.Count > IndexPage.MaxPending
            ? (new(Incomplete: $"too many states of group {group.Id} lack their entries"), pending)
            : (Compared.Same, pending);

        // The state may have been cleared.
        async Task<KeyMatch> MatchAsync(ByteString grainKey)
        {
            var read = keys.PageAt(grainKey.Memory) with { MaxRows = 1 };
            var page = await IndexGroups.ReadAsync(group, read, cancellationToken);
            return page.Records is [var state] && state.Position.Span.SequenceEqual(grainKey.Span)
                ? keys.Match(state)
                : KeyMatch.Same;
        }
    }

    /// <summary>How far a group is compared. It never changes, so comparisons may overlap.</summary>
    /// <param name="Stamp">The stamp for which it counts.</param>
    /// <param name="Part">Its position in the feed, and the grain's key at which the first pass continues.</param>
    /// <param name="Pending">The keys of the grains before those whose states had no index keys yet.</param>
    private sealed record Cursor(string? Stamp, FeedPart Part, IReadOnlyList<ByteString> Pending)
    {
        public static Cursor None { get; } = new(null, new(), []);

        public bool IsFinished => Stamp is not null && !Part.HasListedUntil && Pending.Count == 0;
    }
}
