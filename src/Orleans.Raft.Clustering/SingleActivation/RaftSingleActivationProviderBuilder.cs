using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;

[assembly: RegisterProvider(
    "RaftSingleActivation",
    "GrainDirectory",
    "Silo",
    typeof(RaftSingleActivationProviderBuilder)
)]

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Turns single activation on from configuration: <c>Orleans:GrainDirectory:Default:ProviderType =
/// RaftSingleActivation</c>, together with <c>Orleans:Clustering:ProviderType = Raft</c>. Further keys have the names
/// of the options.
/// </summary>
internal sealed class RaftSingleActivationProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    /// <inheritdoc/>
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        if (!string.Equals(name, "Default", StringComparison.OrdinalIgnoreCase))
        {
            throw new OrleansConfigurationException(
                $"{configurationSection.Path}:ProviderType is RaftSingleActivation; it can only be the default grain "
                    + "directory. Write Orleans:GrainDirectory:Default:ProviderType."
            );
        }

        builder.Services.AddTransient<IConfigurationValidator>(services => new RaftSectionValidator(
            services,
            configurationSection,
            typeof(RaftSingleActivationOptions),
            "ProviderType",
            "ServiceKey"
        ));
        builder.Services.AddOptions<RaftSingleActivationOptions>().BindSection(configurationSection);
        builder.UseRaftSingleActivation();
    }
}
