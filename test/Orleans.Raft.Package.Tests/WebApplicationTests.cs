using Microsoft.AspNetCore.Mvc.Testing;
using Xunit;

namespace Orleans.Raft.Package.Tests;

/// <summary>The settings of docs/testing-your-application.md#with-webapplicationfactory.</summary>
public sealed class WebApplicationTests
{
    [Fact]
    public async Task A_web_application_runs_as_a_cluster_of_one()
    {
        using var folder = new TemporaryDirectory();
        var ports = LoopbackPorts.Take(2);
        await using var factory = new WebApplicationFactory<WebSilo.CounterGrain>().WithWebHostBuilder(web =>
            web.UseSetting("Orleans:Name", "s1")
                .UseSetting("Orleans:Endpoints:AdvertisedIPAddress", "127.0.0.1")
                .UseSetting("Orleans:Endpoints:SiloPort", $"{ports[0]}")
                .UseSetting("Orleans:Endpoints:GatewayPort", "0")
                .UseSetting("Orleans:Clustering:Voters", $"s1=127.0.0.1:{ports[1]}")
                .UseSetting("Orleans:Raft:DataDirectory", folder.Path)
        );
        using var http = factory.CreateClient();
        using var added = await http.PostAsync("/counters/visits", null);
        Assert.Equal("1", await added.Content.ReadAsStringAsync());
        Assert.NotEmpty(Directory.GetFiles(folder.Path));
    }
}
