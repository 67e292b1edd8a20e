using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

public sealed class OneCallTests
{
    [Fact]
    public async Task A_test_cluster_runs_the_call_of_the_applications_silos_on_its_own_clustering()
    {
        await using var test = await RaftTestCluster.StartAsync(3, static silo => silo.UseRaft());
        var catalog = test.Services.GetRequiredKeyedService<IRaftStorageCatalog>("Default");
        Assert.Same(catalog, test.Services.GetService<IRaftStorageCatalog>());
        Assert.Null(test.Services.GetService<IRaftClusteringManagement>());
        Assert.False(Directory.Exists("raft-data"));
    }
}
