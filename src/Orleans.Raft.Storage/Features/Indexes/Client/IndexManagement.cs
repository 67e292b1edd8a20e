using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>What operators do with the indexes of one provider.</summary>
internal sealed class IndexManagement(
    IndexGroups groups,
    LocalIndexes indexes,
    Action<RaftGroupId> needsBuilder,
    Func<CancellationToken, Task> recordRebuild,
    IndexPeers? peers,
    IServiceProvider services
) : IRaftIndexManagement
{
    /// <summary>The most states that a status or a verification names.</summary>
    public const int MaxFindings = 20;

    private const int VerifiedStates = 512;

    /// <inheritdoc/>
    public async Task<IReadOnlyList<RaftIndexStatus>> ListAsync(CancellationToken cancellationToken = default) =>
        await new IndexProgressReader(groups, indexes).ListAsync(cancellationToken);

    /// <inheritdoc/>
    public async Task<RaftIndexVerification> VerifyAsync(
        string name,
        int version,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(name);
        var index = indexes.Find(name, version)
            ?? throw new ArgumentException(
                $"This silo does not declare index '{name}' with version {version} for '{groups.Provider}', so it has "
                    + "no selectors to verify it with."
            );
        var owners = await groups.OwnersAsync(cancellationToken);
        var listing = ListingOf(owners, index);
        var states = 0L;
        var wrong = 0L;
        var examples = new List<RaftIndexFinding>();
        foreach (var (_, slots) in owners.PartsOf(SlotMap.All))
        {
            await foreach (var (group, state) in listing.ReadAsync(slots, default, cancellationToken))
            {
                states++;
                if (await FindFaultAsync(group, index, state, cancellationToken) is { } reason && wrong++ < MaxFindings)
                {
                    examples.Add(new RaftIndexFinding(IndexGroups.GrainOf(index.Stored, state.Position.Span), reason));
                }
            }
        }

        return new RaftIndexVerification(states, wrong, examples);
    }

    /// <inheritdoc/>
    public async Task<RaftIndexVerification> PreviewAsync(
        RaftIndex index,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(index);
        var declared = DeclaredIndexes.Create(groups.Provider, [index], services);
        var tried = declared.FindProblem(DeclaredIndexes.ClassesOf(services)) is { } problem
            ? throw new ArgumentException($"Raft grain storage '{groups.Provider}': {problem}.", nameof(index))
            : new LocalIndex(declared.All[0]);
        var others = indexes.Of(tried.Declared.GrainType, tried.Declared.StateName) ?? [];
        LocalIndex[] all = [tried, .. others.Where(other => other.Stored.Name != tried.Stored.Name)];
        var prefix = tried.Stored.States;
        var owners = await groups.OwnersAsync(cancellationToken);
        var listing = GrainPage.ListingOf(owners, RowRangeReader.PageBytes, RaftReadOptions.Linearizable, key =>
            !key.Span.StartsWith(prefix) && key.Span.SequenceCompareTo(prefix) > 0
        );
        var states = 0L;
        var wrong = 0L;
        var examples = new List<RaftIndexFinding>();
        await foreach (var (group, (key, record)) in listing.ReadAsync(SlotMap.All, prefix, cancellationToken))
        {
            if (!tried.Stored.Covers(key.Span))
            {
                break;
            }

            states++;
            var grainKey = key[prefix.Length..];
            var reason = record.Damage is { } damage
                ? $"The state can't be read: {damage}."
                : WhyNotWritable(
                    all,
                    await groups.StateOfAsync(group, tried.Stored, grainKey, record, cancellationToken)
                );
            if (reason is not null && wrong++ < MaxFindings)
            {
                examples.Add(new RaftIndexFinding(IndexGroups.GrainOf(tried.Stored, grainKey.Span), reason));
            }
        }

        return new RaftIndexVerification(states, wrong, examples);
    }

    /// <inheritdoc/>
    public async Task RebuildAsync(string name, int version, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(name);
        var stored = await groups.FindAsync(name, version, cancellationToken);
        var local = indexes.Find(name, version);
        if (stored.Length == 0 && local is null)
        {
            throw groups.NoSuchIndex(name, version);
        }

        // The builder may have other selectors, and the feed does not name the states whose index keys it changes. The
        // first record is for a call that fails halfway, and the second for a comparison that runs meanwhile.
        await recordRebuild(cancellationToken);
        foreach (var index in stored.Where(index => local is null || index.Id == local.Id))
        {
            var answers = await groups.AskAllAsync(
                group => RebuildAsync(group, index, cancellationToken),
                cancellationToken
            );
            answers.ForEach(answer => needsBuilder(answer.Group.Id));
        }

        await recordRebuild(cancellationToken);
    }

    /// <inheritdoc/>
    public async Task DropAsync(string name, int version, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(name);
        var local = indexes.Find(name, version);
        var unused = Array.FindAll(await groups.FindAsync(name, version, cancellationToken), one =>
            one.Id != local?.Id
        );
        if (unused.Length == 0)
        {
            throw local is null ? groups.NoSuchIndex(name, version) : StillDeclared(name, version, "This silo");
        }

        foreach (var index in unused)
        {
            if (peers is not null && await peers.FindDeclaringAsync(index, cancellationToken) is { } silo)
            {
                throw StillDeclared(name, version, $"The silo {silo}");
            }
        }

        foreach (var index in unused)
        {
            await groups.AskAllAsync(group => DropAsync(group, index, cancellationToken), cancellationToken);
        }
    }

    private static InvalidOperationException StillDeclared(string name, int version, string silo) =>
        new(
            $"{silo} declares index '{name}' with version {version}, and builds it whenever it is missing. Remove the "
                + "declaration from all silos, and then drop the index."
        );

    // A silo of 0.7.0 compares all states again only if its helper index is gone.
    private static async Task<IndexPage> RebuildAsync(
        IRaftGroup group,
        StoredIndex index,
        CancellationToken cancellationToken
    )
    {
        var page = await IndexGroups.ProposeAsync(group, new(IndexCommandKind.Rebuild, index.Id), cancellationToken);
        await IndexGroups.DropAllAsync(group, other => other.IsHelperOf(index), cancellationToken);
        return page;
    }

    private static async Task<IndexPage> DropAsync(
        IRaftGroup group,
        StoredIndex index,
        CancellationToken cancellationToken
    )
    {
        await IndexGroups.DropAllAsync(group, other => other.IsHelperOf(index), cancellationToken);
        var page = await IndexGroups.DropAsync(group, index, cancellationToken);
        return page.Index is null ? page : throw StillDeclared(index.Name, index.Version, "Another silo");
    }

    private static string? WhyNotWritable(LocalIndex[] all, RaftStateRecord state)
    {
        try
        {
            LocalIndexes.Compute(all, state.GrainId, state);
            return null;
        }
        catch (RaftException failure)
        {
            return failure.Message;
        }
    }

    private SlotListing<IndexedRecord> ListingOf(SlotOwners owners, LocalIndex index)
    {
        var flags = IndexReadFlags.Complete | IndexReadFlags.Payloads | IndexReadFlags.CheckEntries;
        var read = new IndexRead(IndexReadKind.States, index.Id, MaxRows: VerifiedStates, Flags: flags);
        return new(
            owners,
            from => read.From(from).Encode(),
            (group, bytes) =>
            {
                var page = IndexPage.Decode(group, bytes);
                if (page.Result is not IndexReadResult.Done)
                {
                    throw NotReady(index, IndexGroups.WhyNotReady(group, page));
                }

                return new(page.Records, page.Next, page.Next.IsEmpty);
            },
            static state => state.Position
        );
    }

    private async ValueTask<string?> FindFaultAsync(
        RaftGroupId group,
        LocalIndex index,
        IndexedRecord state,
        CancellationToken cancellationToken
    )
    {
        if (state.IsUnconfirmed || StateIndexKeys.Find(state.Record.IndexKeys, index.Id) is not { } stored)
        {
            return "An entry of the state is missing.";
        }

        // Reading it would end the verification, with the grain's key in a message that every viewer sees.
        if (state.Record.Damage is { } damage)
        {
            return $"The state can't be read: {damage}.";
        }

        if (index.Stored.IsOfWriteTime)
        {
            return null;
        }

        var record = await groups.StateOfAsync(group, index.Stored, state.Position, state.Record, cancellationToken);
        var (indexKeys, failure) = index.Evaluate(record);
        if (failure is not null)
        {
            return failure.Message;
        }

        // Queries compute the index keys of a pending state themselves.
        return stored.IsPending || stored.Is(indexKeys)
            ? null
            : "The index has other values than the selectors give. If a selector was changed, raise the index's version.";
    }

    private RaftIndexNotReadyException NotReady(LocalIndex index, string reason) =>
        new($"Index {index} of '{groups.Provider}' can't be verified yet: {reason}.");
}
