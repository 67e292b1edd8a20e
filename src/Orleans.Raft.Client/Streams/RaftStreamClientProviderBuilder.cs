using Microsoft.Extensions.Configuration;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft;

[assembly: RegisterProvider("Raft", "Streaming", "Client", typeof(RaftStreamClientProviderBuilder))]

namespace Orleans.Raft;

/// <summary>Adds a client's stream provider from configuration: <c>Orleans:Streaming:{name}:ProviderType = Raft</c>.</summary>
internal sealed class RaftStreamClientProviderBuilder : IProviderBuilder<IClientBuilder>
{
    /// <inheritdoc/>
    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        RaftSectionValidator.AddFor<RaftStreamOptions>(builder.Services, configurationSection);
        builder.AddRaftStreams(name ?? configurationSection.Key, configurationSection.Bind);
    }
}
