using System.Net;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.Storage.Setup;

/// <summary>
/// Names all settings that a silo lacks after <c>UseRaft</c>, in one error (docs/safety/history.md#five-settings).
/// Each of the five has a default that suits one silo on a developer's machine, and with which a silo of a cluster
/// would start and do harm. So outside the environment Development, a silo with any sign of a cluster needs them all.
/// </summary>
internal sealed class SetupCheck(
    SiloSetup setup,
    IOptions<SiloOptions> silo,
    IOptions<ClusterOptions> cluster,
    IOptions<EndpointOptions> endpoints,
    IOptions<RaftOptions> raft,
    IServiceProvider services
) : IConfigurationValidator
{
    private bool HasName =>
        !string.IsNullOrEmpty(setup.Configured(new SiloOptions()).SiloName)
        || !(
            silo.Value.SiloName is RaftOptions.UnnamedSilo || SingleSiloNameConfigurator.IsRandom(silo.Value.SiloName)
        );

    // The application may also choose Orleans' default.
    private bool HasService =>
        cluster.Value.ServiceId is not (null or "" or ClusterOptions.DefaultServiceId)
        || setup.Configured(new ClusterOptions { ServiceId = "" }).ServiceId is not (null or "");

    // Silos that have all settings but the voters would each keep data of their own.
    private bool IsOfCluster =>
        !IPAddress.IsLoopback(endpoints.Value.AdvertisedIPAddress)
        || (
            setup.IsAlone
                ? !string.IsNullOrEmpty(setup.Clustering.Secret) || (HasName && HasService)
                : setup.Clustering.Voters.Count > 1 || !setup.Clustering.Voters.Values.All(OwnAddress.IsLoopback)
        );

    private bool KeepsData =>
        !raft.Value.InMemory
        && (
            !HasName
            || setup.OwnVoter is not null
            || raft.Value.HoldsReplicas is true
            || raft.Value.InitialSilos.Contains(silo.Value.SiloName)
        );

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        if (!setup.HasRaftClustering && setup.Clustering.Voters.Count > 0)
        {
            throw RaftSetup.TwoClusterings();
        }

        if (
            setup.HasRaftClustering
            && !RaftSetup.IsDevelopment(services)
            && IsOfCluster
            && string.Concat(AskForMissing()) is { Length: > 0 } missing
        )
        {
            throw new OrleansConfigurationException(
                $"Outside the environment Development, UseRaft needs five settings for a silo of a cluster. Add:{missing}"
            );
        }
    }

    private IEnumerable<string> AskForMissing()
    {
        if (!HasName)
        {
            yield return RaftSetup.Ask(
                "Orleans:Name",
                "this silo's own, stable name. A silo that keeps data has its name from the list of voters."
            );
        }

        if (setup.IsAlone)
        {
            yield return RaftSetup.AskForVoters();
        }

        if (!RaftSetup.IsProtected(services))
        {
            yield return RaftSetup.Ask(
                "Orleans:Clustering:Secret",
                "the same random text on all silos. 'orleans-raft secret new' or 'openssl rand -hex 32' prints one."
            );
        }

        if (KeepsData && raft.Value.DataDirectory is null)
        {
            yield return RaftSetup.Ask(
                "Orleans:Raft:DataDirectory",
                "a directory of this silo's own on a persistent volume, such as /var/lib/shop."
            );
        }

        if (!HasService)
        {
            yield return RaftSetup.Ask(
                "Orleans:ServiceId",
                "the application's name, such as shop. It is part of every key, and can't be changed later. If the "
                    + $"cluster has run without it, write {ClusterOptions.DefaultServiceId}."
            );
        }
    }
}
