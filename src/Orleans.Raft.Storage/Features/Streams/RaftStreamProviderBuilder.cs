using Microsoft.Extensions.Configuration;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft.Storage.Streams;

[assembly: RegisterProvider("Raft", "Streaming", "Silo", typeof(RaftStreamProviderBuilder))]

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// Adds a stream provider from configuration: <c>Orleans:Streaming:{name}:ProviderType = Raft</c>. Further keys have the
/// names of the options.
/// </summary>
internal sealed class RaftStreamProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    /// <inheritdoc/>
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        RaftSectionValidator.AddFor<RaftStreamOptions>(builder.Services, configurationSection);
        builder.AddRaftStreams(name ?? configurationSection.Key, options =>
            configurationSection.WithoutNulls().Bind(options)
        );
    }
}
