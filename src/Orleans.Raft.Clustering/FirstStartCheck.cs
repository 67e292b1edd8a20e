using System.Net.Sockets;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Refuses <see cref="MistypedSettings"/> and a weak secret on a voter that has no data, while no other voter listens. It runs before the
/// voter listens or creates a file. So voters that share a mistake all fail at once, and none waits for those that have
/// failed.
/// </summary>
internal sealed class FirstStartCheck(
    MistypedSettings mistyped,
    PortKeys keys,
    IOptions<RaftClusteringOptions> clustering,
    IOptions<RaftOptions> raft,
    ILocalSiloDetails silo,
    IServiceProvider services
) : ILifecycleParticipant<ISiloLifecycle>
{
    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(FirstStartCheck), SiloStages.CheckFirstStart, CheckAsync);

    private async Task CheckAsync(CancellationToken cancellationToken)
    {
        var options = clustering.Value;
        var data = raft.Value.DataDirectory;
        var name = options.SiloName ?? silo.Name;
        if (ClusteringNodeSettings.OwnKey(options, name) is not { } own)
        {
            return;
        }

        mistyped.Record(
            $"{(options.DataDirectory is null ? nameof(RaftOptions) : nameof(RaftClusteringOptions))}.DataDirectory",
            AmbiguousSettingValues.FindInDirectory(options.DataDirectory ?? data)
        );
        if (
            (mistyped.Refusal ?? keys.Weakness) is not { } refusal
            || VoterSettings.HasStore(VoterSettings.FolderOf(options, name, data))
            || VoterSettings.HasStore(data ?? Path.Combine("raft-data", silo.Name))
        )
        {
            return;
        }

        var others = options.Voters.Where(voter => voter.Key != own);
        if (!(await Task.WhenAll(others.Select(voter => ListensAsync(voter.Value, cancellationToken)))).Contains(true))
        {
            throw new OrleansConfigurationException(refusal);
        }
    }

    private async Task<bool> ListensAsync(string address, CancellationToken cancellationToken)
    {
        if (!VoterAddress.TryParse(address, out var host, out var port))
        {
            return false;
        }

        try
        {
            (await new Dialer(SiloTime.Of(services)).DialAsync(host, port, cancellationToken)).Socket.Dispose();
            return true;
        }
        catch (Exception exception) when (exception is SocketException or TransportException)
        {
            return false;
        }
    }
}
