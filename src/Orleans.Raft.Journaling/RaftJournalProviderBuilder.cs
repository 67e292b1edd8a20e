using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Raft.Journaling;

[assembly: RegisterProvider("Raft", "Journaling", "Silo", typeof(RaftJournalProviderBuilder))]

namespace Orleans.Raft.Journaling;

/// <summary>
/// Adds a storage of journals from configuration: <c>Orleans:Journaling:Default:ProviderType = Raft</c>. Further keys have
/// the names of the options.
/// </summary>
internal sealed class RaftJournalProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    /// <inheritdoc/>
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        // Keys of a configuration are not case-sensitive, and environment variables are often in capitals.
        const string Default = RaftJournalingHostingExtensions.DefaultName;
        if (name is null || name.Equals(Default, StringComparison.OrdinalIgnoreCase))
        {
            name = Default;
        }

        RaftSectionValidator.AddFor<RaftJournalOptions>(builder.Services, configurationSection);
        builder
            .Services.AddOptions<RaftJournalOptions>(RaftJournalingHostingExtensions.OptionsNameOf(name))
            .BindSection(configurationSection);
        builder.AddRaftJournalStorage(name);
    }
}
