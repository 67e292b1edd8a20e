using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Asks the other running silos which indexes of a provider they declare.</summary>
internal sealed class IndexPeers(string provider, LocalRaft raft, SiloDirectory members)
{
    /// <summary>A silo that declares an index; null if none does.</summary>
    /// <exception cref="RaftUnavailableException">A silo did not answer.</exception>
    public async Task<string?> FindDeclaringAsync(StoredIndex index, CancellationToken cancellationToken)
    {
        var request = new PeerRequest
        {
            Index = new IndexQuestion { Provider = provider, Id = index.Id },
        };
        var silos = members
            .Members.Where(member => member.Key != raft.Silo && member.Value.Status is SiloStatus.Active)
            .Select(static member => member.Key)
            .Order(StringComparer.Ordinal);
        return (await Task.WhenAll(silos.Select(AskAsync)).WaitAsync(cancellationToken))
            .OfType<string>()
            .FirstOrDefault();

        async Task<string?> AskAsync(string silo) =>
            await raft.Opened.Peers.AskAsync(silo, request) switch
            {
                // It runs without Raft.
                null => null,
                { HasDeclaresIndex: true } answer => answer.DeclaresIndex ? silo : null,
                var failed => throw new RaftUnavailableException(
                    $"The silo {silo} did not say whether it declares index '{index.Name}': "
                        + $"{failed.Failure.TrimEnd('.')}. Nothing was dropped."
                ),
            };
    }
}
