using Google.Protobuf;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Reads the pages of many groups with one request for each silo. This silo serves all groups that it can, and as few
/// other silos as possible serve the rest. Each of them merges its groups' entries in one
/// <see cref="MultiGroupReads"/>, and so reads only the states that it returns. A page is the same as the group's own
/// answer could be.
/// </summary>
internal sealed class BatchedPageReader(string provider, IFeatureHost raft)
{
    private const int MaxBytes = 4 * RowRangeReader.PageBytes;

    // Pages beyond it are left out of an answer to another silo. Only pending states can make it so large.
    private const int MaxAnswerBytes = 8 << 20;

    // As long as a read waits for a silent replica.
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(1);

    private readonly MultiGroupReads _reads = new(raft);

    /// <summary>
    /// Divides groups among few silos: the one with replicas of most groups gets those, and so on. A silo that would
    /// serve a single group gets none, because that group's own read does as well.
    /// </summary>
    /// <param name="replicas">The silos that can serve each group, and the group's number.</param>
    /// <param name="random">Chooses among equals, to spread the load.</param>
    public static List<(string Silo, int[] Groups)> Divide(List<(string Silo, int Group)> replicas, Random random)
    {
        var shares = new List<(string, int[])>();
        while (
            replicas
                .GroupBy(static one => one.Silo, static one => one.Group, StringComparer.Ordinal)
                .MaxBy(silo => silo.Count() + (random.NextDouble() / 2))
                is { } best
            && best.Count() > 1
        )
        {
            shares.Add((best.Key, [.. best]));
            var taken = best.ToHashSet();
            replicas = replicas.FindAll(one => !taken.Contains(one.Group));
        }

        return shares;
    }

    /// <summary>The page of each group; null where the caller has to ask the group itself.</summary>
    /// <param name="groups">The groups, and how many slots each of them has.</param>
    /// <param name="read">The query, with the number of entries that are wanted of all slots.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">A group could not answer.</exception>
    public Task<IndexPage?[]> ReadAsync(
        List<(RaftGroupId Id, int Slots)> groups,
        IndexRead read,
        CancellationToken cancellationToken
    )
    {
        var shares = Plan(groups);
        return shares is [var only] && only.Groups.Length == groups.Count
            ? ReadShareAsync(groups, only, read, cancellationToken)
            : ReadSharesAsync(groups, shares, read, cancellationToken);
    }

    /// <summary>Answers another silo.</summary>
    public async Task<PeerAnswer> AnswerAsync(IndexPagesRequest request)
    {
        var ids = request
            .Groups.Distinct()
            .Where(static index => index >= 0)
            .Select(index => new RaftGroupId(provider, index))
            .ToArray();
        if (
            ids.Length != request.Groups.Count
            || !IndexRead.TryDecode(request.Read.Memory, out var read)
            || read.Kind is not (IndexReadKind.Entries or IndexReadKind.Count or IndexReadKind.Totals)
        )
        {
            return new PeerAnswer { Failure = "it does not know this kind of query" };
        }

        try
        {
            var answer = new IndexPagesAnswer();
            var bytes = 0L;
            foreach (var page in await ReadHereAsync(ids, read, CancellationToken.None))
            {
                var encoded = bytes < MaxAnswerBytes ? page?.Encode() ?? [] : [];
                answer.Pages.Add(UnsafeByteOperations.UnsafeWrap(encoded));
                bytes += encoded.Length;
            }

            return new PeerAnswer { IndexPages = answer };
        }
        catch (RaftException exception)
        {
            return new PeerAnswer { Failure = exception.Message };
        }
    }

    private async Task<IndexPage?[]> ReadSharesAsync(
        List<(RaftGroupId Id, int Slots)> groups,
        List<(string Silo, int[] Groups)> shares,
        IndexRead read,
        CancellationToken cancellationToken
    )
    {
        var found = await Task.WhenAll(shares.ConvertAll(one => ReadShareAsync(groups, one, read, cancellationToken)));
        var pages = new IndexPage?[groups.Count];
        foreach (var (share, served) in shares.Zip(found))
        {
            foreach (var (at, page) in share.Groups.Zip(served))
            {
                pages[at] = page;
            }
        }

        return pages;
    }

    private Task<IndexPage?[]> ReadShareAsync(
        List<(RaftGroupId Id, int Slots)> groups,
        (string Silo, int[] Groups) share,
        IndexRead read,
        CancellationToken cancellationToken
    )
    {
        var ids = new RaftGroupId[share.Groups.Length];
        var slots = 0;
        for (var at = 0; at < ids.Length; at++)
        {
            ids[at] = groups[share.Groups[at]].Id;
            slots += groups[share.Groups[at]].Slots;
        }

        read = IndexScan.ShareOf(read, slots) with { MaxBytes = MaxBytes };
        return share.Silo == raft.Silo
            ? ReadHereAsync(ids, read, cancellationToken)
            : AskAsync(share.Silo, ids, read).WaitAsync(cancellationToken);
    }

    // The groups are given by their places in the list, in order.
    private List<(string Silo, int[] Groups)> Plan(List<(RaftGroupId Id, int Slots)> groups)
    {
        var own = new List<int>(groups.Count);
        var others = new List<(string, int)>();
        for (var at = 0; at < groups.Count; at++)
        {
            if (!raft.TryFind(groups[at].Id, out var group))
            {
                continue;
            }

            if (MultiGroupReads.MayServe(group))
            {
                own.Add(at);
                continue;
            }

            foreach (var silo in group.Members.Where(MayServe).Select(static member => member.Silo).Distinct())
            {
                others.Add((silo, at));
            }
        }

        var shares = others.Count > 0 ? Divide(others, Platform.Current.Random) : [];
        if (own.Count > 0)
        {
            shares.Add((raft.Silo, own.ToArray()));
        }

        return shares;

        bool MayServe(GroupMember member) =>
            !member.IsLeaving && member.Silo != raft.Silo && raft.Peers.IsAlive(member.Silo);
    }

    private Task<IndexPage?[]> ReadHereAsync(
        RaftGroupId[] groups,
        IndexRead read,
        CancellationToken cancellationToken
    ) =>
        _reads.ReadAsync<IndexPage>(
            groups,
            rows => IndexReads.ReadTogether(rows, read),
            IndexReads.ReachOf(read) is QueryScope.Ranges,
            cancellationToken
        );

    // A silo that fails has served no group.
    private async Task<IndexPage?[]> AskAsync(string silo, RaftGroupId[] groups, IndexRead read)
    {
        var request = new IndexPagesRequest
        {
            Provider = provider,
            Groups = { groups.Select(static group => group.Index) },
            Read = UnsafeByteOperations.UnsafeWrap(read.Encode()),
        };
        var reply = await raft.Peers.AskAsync(
            silo,
            new() { IndexPages = request },
            static one => one.IndexPages,
            AnswerLimit
        );
        var pages = new IndexPage?[groups.Length];
        foreach (var (at, page) in reply.Answer?.Pages.Take(pages.Length).Index() ?? [])
        {
            pages[at] = page.IsEmpty ? null : IndexPage.Decode(groups[at], page.Memory);
        }

        return pages;
    }
}
