using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Sends other silos a <see cref="PeerRequest.Admin"/>. It uses Raft's endpoint, so it works without the grain directory,
/// passes call filters as Raft's calls do, and is closed to external clients.
/// </summary>
internal sealed class ExtensionClient(
    LocalRaft raft,
    RaftEndpointClient endpoints,
    SiloDirectory silos,
    ILocalSiloDetails local
)
{
    /// <summary>The other silos that run with Raft, as far as this silo knows.</summary>
    public IEnumerable<string> Others =>
        silos.Members.Keys.Where(silo =>
            silo != raft.Silo && !silos.IsGone(silo) && raft.Opened.Catalog.Current?.BindingOf(silo) is not null
        );

    /// <summary>The silo's answer; null if it has no extension or no address.</summary>
    public async Task<string?> AskAsync(string silo, string question)
    {
        if (silos.Find(silo) is not { } address)
        {
            return null;
        }

        var request = new EndpointQuestion(raft.Silo, local.SiloAddress.ToParsableString()) { ForExtension = question };
        var answer = await endpoints.On(address).AskAsync(request);
        return answer.FromExtension;
    }
}
