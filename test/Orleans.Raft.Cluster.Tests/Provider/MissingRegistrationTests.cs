using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>Errors name the call or the options class that the user knows.</summary>
[Trait("Pace", "Light")]
public sealed class MissingRegistrationTests
{
    private readonly WarningLines _warnings = new();

    [Fact]
    public async Task A_silo_that_has_groups_of_reminders_and_of_a_provider_on_disk_names_the_calls_that_it_lacks()
    {
        using var data = new TemporaryDirectory();
        var hasAll = true;
        await using var silos = new SiloSet(1, (orleans, _) =>
        {
            orleans.Services.AddSingleton<ILoggerProvider>(_warnings);
            orleans
                .AddRaft(raft => raft.DataDirectory = data.Path)
                .AddRaftGrainStorageAsDefault(storage => storage.Groups = 1);
            if (hasAll)
            {
                orleans.UseRaftReminderService().AddRaftGrainStorage("carts", storage => storage.Groups = 1);
            }
        });
        await silos.StartAsync(0);
        await silos.BecomeWholeAsync("orleans-reminders");
        await silos.BecomeWholeAsync("carts");
        await silos.StopAsync(0);
        hasAll = false;
        await silos.StartAsync(0);

        Assert.Contains(_warnings.Lines, line =>
            line.EndsWith("call UseRaftReminderService().", StringComparison.Ordinal)
        );
        Assert.Contains(_warnings.Lines, line =>
            line.Contains("AddRaftGrainStorage(\"carts\")", StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task Groups_that_are_null_in_the_configuration_of_any_provider_stop_a_new_silo()
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddJsonStream(
            new MemoryStream(
                """
            { "Orleans": { "Raft": { "InMemory": true }, "GrainStorage": {
              "a": { "ProviderType": "Raft" }, "b": { "ProviderType": "Raft", "Groups": null } } } }
            """u8.ToArray()
            )
        );
        using var host = builder.UseOrleans(silo => silo.UseLocalhostClustering()).Build();

        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => host.StartAsync());
        Assert.Matches("Orleans:GrainStorage:b:Groups.*null", refusal.Message);
    }
}
