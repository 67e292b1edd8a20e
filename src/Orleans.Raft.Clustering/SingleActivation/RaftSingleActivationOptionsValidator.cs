using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>Refuses, before the silo starts, settings under which the lease would guarantee nothing.</summary>
/// <param name="services">The silo's services.</param>
/// <param name="coversAll">Whether the application has called <c>UseRaftSingleActivation</c>.</param>
internal sealed class RaftSingleActivationOptionsValidator(IServiceProvider services, bool coversAll)
    : IConfigurationValidator
{
    private static readonly TimeSpan MinLease = TimeSpan.FromSeconds(0.5);
    private static readonly TimeSpan MaxLease = TimeSpan.FromMinutes(1);

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        var lease = services.GetRequiredService<IOptions<RaftSingleActivationOptions>>().Value.Lease;
        if (lease < MinLease || lease > MaxLease)
        {
            throw new OrleansConfigurationException(
                $"RaftSingleActivationOptions.Lease: found {lease}; expected {MinLease} to {MaxLease}."
            );
        }

        if (coversAll && !LeaseRegistration.UsesLeasedTable(services))
        {
            throw new OrleansConfigurationException(
                "UseRaftSingleActivation: another membership table was registered after it. Call UseRaftClustering "
                    + "first, and no other clustering."
            );
        }

        if (coversAll && !DefaultDirectory.IsDistributed(services))
        {
            throw new OrleansConfigurationException(
                "UseRaftSingleActivation: the application has a default grain directory of its own; expected Orleans' "
                    + "distributed one. Remove the other, or give it a name and use it for single grain classes with "
                    + "[GrainDirectory]."
            );
        }
    }
}
