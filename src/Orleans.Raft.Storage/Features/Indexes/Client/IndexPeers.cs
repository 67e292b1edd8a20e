using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Asks the other running silos which indexes of a provider they declare.</summary>
internal sealed class IndexPeers(string provider, IFeatureHost raft)
{
    /// <summary>A silo that declares an index; null if none does.</summary>
    /// <exception cref="RaftUnavailableException">A silo did not answer.</exception>
    public async Task<string?> FindDeclaringAsync(StoredIndex index, CancellationToken cancellationToken)
    {
        var replies = await AskAsync(index, cancellationToken);
        if (Array.FindAll(replies, static one => one.IsMissing) is [var missing, ..])
        {
            throw new RaftUnavailableException(
                $"The silo {missing.Silo} did not say whether it declares index '{index.Name}': {missing.Reason}. "
                    + "Nothing was dropped."
            );
        }

        return replies.Where(static one => one.Answer is true).Select(static one => one.Silo).FirstOrDefault();
    }

    /// <summary>Whether each other silo with Raft storage has answered that it declares an index.</summary>
    public async Task<bool> AreAllDeclaringAsync(StoredIndex index, CancellationToken cancellationToken) =>
        Array.TrueForAll(await AskAsync(index, cancellationToken), static one =>
            one.Answer is true || one.Kind is ReplyKind.NotInstalled
        );

    private async Task<SiloReply<bool?>[]> AskAsync(StoredIndex index, CancellationToken cancellationToken)
    {
        var request = new PeerRequest
        {
            Index = new IndexQuestion { Provider = provider, Id = index.Id },
        };
        var silos = raft
            .Peers.Members.Where(member => member.Key != raft.Silo && member.Value.Status is SiloStatus.Active)
            .Select(static member => member.Key)
            .Order(StringComparer.Ordinal);
        return await raft.Peers.AskAllAsync(silos, request, DeclaresIn).WaitAsync(cancellationToken);
    }

    private static bool? DeclaresIn(PeerAnswer answer) => answer.HasDeclaresIndex ? answer.DeclaresIndex : null;
}
