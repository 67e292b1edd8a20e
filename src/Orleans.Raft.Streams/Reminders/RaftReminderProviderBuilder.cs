using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Raft.Storage.Reminders;

[assembly: RegisterProvider("Raft", "Reminders", "Silo", typeof(RaftReminderProviderBuilder))]

namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// Turns reminders on from configuration: <c>Orleans:Reminders:ProviderType = Raft</c>. Further keys have the names of
/// the options.
/// </summary>
internal sealed class RaftReminderProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    /// <inheritdoc/>
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        RaftSectionValidator.AddFor<RaftReminderOptions>(builder.Services, configurationSection);
        builder.Services.AddOptions<RaftReminderOptions>().BindSection(configurationSection);
        builder.UseRaftReminderService();
    }
}
