using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>Refuses, before the silo starts, settings under which the lease would guarantee nothing.</summary>
internal sealed class RaftSingleActivationOptionsValidator(
    IOptions<RaftSingleActivationOptions> options,
    IOptions<RaftClusteringOptions> clustering,
    IServiceProvider services
) : IConfigurationValidator
{
    private const string DirectoryKey = "default";
    private static readonly TimeSpan AfterElection = TimeSpan.FromSeconds(0.5);
    private static readonly TimeSpan MaxLease = TimeSpan.FromMinutes(1);

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        var lease = options.Value.Lease;
        var election = clustering.Value.ElectionTimeout;
        var least = (2 * election) + AfterElection;
        if (lease < least || lease > MaxLease)
        {
            throw new OrleansConfigurationException(
                $"RaftSingleActivationOptions.Lease: found {lease}; expected {least} to {MaxLease}. An election of "
                    + $"the clustering voters may take 2 × ElectionTimeout ({election}) + {AfterElection} = "
                    + $"{least}, and all silos would reject grain calls during it."
            );
        }

        if (services.GetRequiredService<IMembershipTable>() is not LeasedMembershipTable)
        {
            throw new OrleansConfigurationException(
                "UseRaftSingleActivation: another membership table was registered after it. Call UseRaftClustering "
                    + "first, and no other clustering."
            );
        }

        var directory = services.GetRequiredKeyedService<IGrainDirectory>(DirectoryKey).GetType();
        if (directory.Name != OrleansInternals.Directory)
        {
            throw new OrleansConfigurationException(
                $"UseRaftSingleActivation: the default grain directory is {directory.Name}; expected the distributed one, "
                    + "which UseRaftSingleActivation registers. Remove the other, or give it a name and use it for "
                    + "single grain classes with [GrainDirectory]."
            );
        }
    }
}
