using Microsoft.Extensions.Configuration;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft.Storage.Clustering;

[assembly: RegisterProvider("Raft", "Clustering", "Silo", typeof(RaftClusteringProviderBuilder))]
[assembly: RegisterProvider("Default", "Clustering", "Silo", typeof(RaftClusteringProviderBuilder))]

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Sets up a silo's clustering from configuration: <c>Orleans:Clustering</c> with the <c>ProviderType</c> Raft or
/// with none, for which Orleans asks for the provider Default. The other keys have the names of the options.
/// Clients use <see cref="RaftClusteringClientProviderBuilder"/>.
/// </summary>
internal sealed class RaftClusteringProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    /// <inheritdoc/>
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        RaftSectionValidator.AddFor<RaftClusteringOptions>(builder.Services, configurationSection);
        builder.UseRaftClustering(options => RaftClusteringSection.Bind(configurationSection, options));
    }
}
