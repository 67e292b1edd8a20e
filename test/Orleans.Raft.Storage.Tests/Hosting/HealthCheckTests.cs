using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

public sealed class HealthCheckTests
{
    [Theory]
    [InlineData("UseRaftClustering")]
    [InlineData("UseRaft")]
    public async Task A_check_without_its_feature_names_the_missing_call(string call)
    {
        var checks = new ServiceCollection().AddLogging().AddHealthChecks();
        _ = call == "UseRaftClustering" ? checks.AddRaftClustering() : checks.AddRaftSingleActivation();
        await using var services = checks.Services.BuildServiceProvider();

        var failure = await Assert.ThrowsAsync<OrleansConfigurationException>(() =>
            services.GetRequiredService<HealthCheckService>().CheckHealthAsync()
        );

        Assert.Contains($"needs {call}()", failure.Message, StringComparison.Ordinal);
    }
}
