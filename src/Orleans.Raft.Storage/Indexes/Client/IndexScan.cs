using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Provider;

/// <summary>One attempt to read a range of an index from all groups (docs/internals/safety.md#index-queries).</summary>
/// <remarks>
/// A group's page covers the positions from where it was asked to begin up to where the next page begins, as of one
/// moment. It also has the group's pending states at that moment. Their selectors run here, and the terms that fall
/// between those two positions join the page. So each position is decided once, whether the state's entry exists yet or
/// not.
/// </remarks>
/// <param name="groups">The provider's groups.</param>
/// <param name="index">The index.</param>
/// <param name="local">Its selectors; null if this silo does not declare it.</param>
/// <param name="read">The range, and what is wanted of it.</param>
/// <param name="needsBuilder">Told of each group that has work for a builder.</param>
internal sealed class IndexScan(
    IndexGroups groups,
    StoredIndex index,
    LocalIndex? local,
    IndexRead read,
    Action<RaftGroupId> needsBuilder
)
{
    private const int Parallelism = 16;

    /// <summary>
    /// How many entries a group is asked for, if some are wanted of all groups. Slots are hashes, so a group's part of any
    /// range is binomial. A group rarely has more than two deviations above the mean, and is then asked again.
    /// </summary>
    public static int ShareOf(int wanted, SlotRange slots)
    {
        var part = (double)slots.Count / SlotMap.Count;
        var mean = wanted * part;
        return Math.Min(wanted, (int)Math.Ceiling(mean + (2 * Math.Sqrt(mean * (1 - part)))) + 1);
    }

    /// <summary>The entries in their order. The caller is expected to take <see cref="IndexRead.MaxRows"/> of them.</summary>
    /// <exception cref="IndexIncompleteException">A builder has yet to complete the index.</exception>
    /// <exception cref="RaftException">A group could not answer, or a selector failed.</exception>
    public IAsyncEnumerable<(RaftGroupId Group, IndexedRecord Item)> ReadAsync(
        SlotOwners owners,
        CancellationToken cancellationToken
    ) =>
        new SlotListing<IndexedRecord>(
            owners,
            (slots, from) => (read.From(from) with { MaxRows = ShareOf(read.MaxRows, slots) }).Encode(),
            async (group, from, bytes) =>
            {
                var page = Checked(group, bytes);
                return new(await MatchAsync(group, from, page, cancellationToken), page.Next, page.Next.IsEmpty);
            },
            static item => item.Position
        ).ReadAsync(SlotMap.All, read.Range.From, cancellationToken);

    /// <summary>The number of entries.</summary>
    /// <inheritdoc cref="ReadAsync" path="/exception"/>
    public async Task<long> CountAsync(SlotOwners owners, CancellationToken cancellationToken)
    {
        var listing = new SlotListing<int>(
            owners,
            (_, from) => read.From(from).Encode(),
            async (group, from, bytes) =>
            {
                var page = Checked(group, bytes);
                var pending = await MatchAsync(group, from, page, cancellationToken);
                return new([page.Count + pending.Count], page.Next, page.Next.IsEmpty);
            },
            static _ => default
        );
        var count = 0L;
        foreach (var parts in owners.PartsOf(SlotMap.All).Chunk(Parallelism))
        {
            count += (await Task.WhenAll(parts.Select(part => SumAsync(part.Slots)))).Sum();
        }

        return count;

        async Task<long> SumAsync(SlotRange slots) =>
            await listing
                .ReadAsync(slots, read.Range.From, cancellationToken)
                .Select(static counted => (long)counted.Item)
                .SumAsync(cancellationToken);
    }

    private IndexPage Checked(RaftGroupId group, ReadOnlyMemory<byte> bytes)
    {
        var page = IndexPage.Decode(group, bytes);
        if (page.Verdict is not IndexVerdict.Done || page.Pending.Count > 0)
        {
            needsBuilder(group);
        }

        return page.Verdict is IndexVerdict.Done
            ? page
            : throw new IndexIncompleteException(IndexGroups.WhyNotReady(group, page));
    }

    private async ValueTask<IReadOnlyList<IndexedRecord>> MatchAsync(
        RaftGroupId group,
        ReadOnlyMemory<byte> from,
        IndexPage page,
        CancellationToken cancellationToken
    )
    {
        if (page.Pending.Count == 0 && !page.Records.Any(static one => one.IsUnconfirmed))
        {
            return page.Records;
        }

        var (matches, to) = (new List<IndexedRecord>(), page.Next.IsEmpty ? read.Range.To : page.Next);
        foreach (var one in page.Records)
        {
            var term = IndexKeys.TermOf(one.Position);
            if (!one.IsUnconfirmed || (await EvaluateAsync(group, one, cancellationToken)).Contains(term.Span))
            {
                matches.Add(one);
            }
        }

        foreach (var pending in page.Pending)
        {
            foreach (var term in await EvaluateAsync(group, pending, cancellationToken))
            {
                var position = IndexKeys.WithTerm(pending.Position, term.Span);
                if (from.Span.SequenceCompareTo(position) <= 0 && to.Span.SequenceCompareTo(position) > 0)
                {
                    matches.Add(pending with { Position = position });
                }
            }
        }

        matches.Sort(static (left, right) => left.Position.Span.SequenceCompareTo(right.Position.Span));
        return matches;
    }

    private async ValueTask<TermList> EvaluateAsync(
        RaftGroupId group,
        IndexedRecord one,
        CancellationToken cancellationToken
    )
    {
        // A backing storage has given a newer version, whose record may tell.
        if (one.IsUnconfirmed && StateTerms.Find(one.Record.Terms, index.Id) is { IsPending: false } stored)
        {
            return stored;
        }

        if (local is null || index.IsOfWriteTime)
        {
            throw new IndexIncompleteException(
                $"some states of group {group} lack their entries, and this silo has no selector to find them with"
            );
        }

        var grainKey = IndexKeys.GrainKeyOf(one.Position);
        var state = await groups.StateOfAsync(group, index, grainKey, one.Record, cancellationToken);
        var (terms, failure) = local.Evaluate(state);
        return failure is null ? terms
            : read.Wants(IndexReadFlags.SkipFailed) ? default
            : throw new RaftIndexNotReadyException(
                $"{failure.Message.TrimEnd('.')}. So the query could miss that state. Write or clear the state, or "
                    + $"correct the selector, or skip such states ({nameof(RaftQuery<>.SkipFailedStates)}, --skip-failed).",
                failure.InnerException
            );
    }
}

/// <summary>A query has found an index incomplete, which a builder may change in a moment. The message says why.</summary>
internal sealed class IndexIncompleteException(string reason) : Exception(reason);
