using Microsoft.Extensions.Configuration;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft.Storage.Clustering;

[assembly: RegisterProvider("Raft", "Clustering", "Client", typeof(RaftClusteringClientProviderBuilder))]
[assembly: RegisterProvider("Default", "Clustering", "Client", typeof(RaftClusteringClientProviderBuilder))]

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Sets up a client's clustering from configuration: <c>Orleans:Clustering</c> with the <c>ProviderType</c> Raft or
/// with none, for which Orleans asks for the provider Default. The other keys have the names of the options.
/// </summary>
internal sealed class RaftClusteringClientProviderBuilder : IProviderBuilder<IClientBuilder>
{
    /// <inheritdoc/>
    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        RaftSectionValidator.AddFor<RaftClusteringOptions>(builder.Services, configurationSection);
        builder.UseRaftClustering(options => RaftClusteringSection.Bind(configurationSection, options));
    }
}
