using Microsoft.Extensions.Configuration;
using Orleans.Providers;
using Orleans.Raft.Storage.Clustering;

[assembly: RegisterProvider("Raft", "GrainStorage", "Client", typeof(SiloOnlyProviderBuilder))]
[assembly: RegisterProvider("Raft", "Reminders", "Client", typeof(SiloOnlyProviderBuilder))]
[assembly: RegisterProvider("RaftSingleActivation", "GrainDirectory", "Client", typeof(SiloOnlyProviderBuilder))]

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Lets a client read the silos' settings: Orleans refuses a section whose provider it does not know.
/// </summary>
internal sealed class SiloOnlyProviderBuilder : IProviderBuilder<IClientBuilder>
{
    /// <summary>Does nothing: a client has no grain storage, reminders or grain directory.</summary>
    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) { }
}
