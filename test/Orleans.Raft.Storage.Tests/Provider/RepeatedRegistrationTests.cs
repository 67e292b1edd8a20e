using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>A library and the application may both add the provider that they need.</summary>
public sealed class RepeatedRegistrationTests
{
    [Fact]
    public void A_provider_that_is_added_three_times_exists_once_and_has_the_options_of_all_calls()
    {
        var services = new ServiceCollection()
            .AddRaftGrainStorage("raft", static options => options.Groups = 3)
            .AddRaftGrainStorage("raft")
            .AddRaftGrainStorage("raft", static options => options.DeleteStateOnClear = true);

        Assert.Single(services, static service => service.ServiceType == typeof(IGrainStorage));
        Assert.Single(services, static service => service.ServiceType == typeof(RaftGroupFamily));
        var options = new RaftGrainStorageOptions();
        foreach (
            var service in services.Where(static one =>
                one.ServiceType == typeof(IConfigureOptions<RaftGrainStorageOptions>)
            )
        )
        {
            ((IConfigureNamedOptions<RaftGrainStorageOptions>)service.ImplementationInstance!).Configure(
                "raft",
                options
            );
        }

        Assert.Equal((3, true), (options.Groups, options.DeleteStateOnClear));
    }
}
