using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class ProbeSettingsTests
{
    [Fact]
    public void One_option_sets_the_probes_and_the_directory_adds_no_wait()
    {
        Assert.Equal((1, 5, 5, 0), Seconds(static _ => { }));
        Assert.Equal(
            (1, 2, 7, 0),
            Seconds(static services =>
                services
                    .Configure<RaftClusteringOptions>(static options => options.EvictAfter = TimeSpan.FromSeconds(6))
                    .Configure<ClusterMembershipOptions>(static options =>
                        options.TableRefreshTimeout = TimeSpan.FromSeconds(7)
                    )
            )
        );
    }

    [Fact]
    public void The_settings_of_the_application_win_however_late_it_makes_them()
    {
        Assert.Equal(
            (10, 40, 60, 0),
            Seconds(static services =>
                services.PostConfigure<ClusterMembershipOptions>(static options => options.ProbeTimeout *= 2)
            )
        );
        Assert.Equal(
            (5, 20, 60, 0),
            Seconds(static services =>
                services.Configure<RaftOptions>(static raft => raft.SilentConnectionTimeout = TimeSpan.FromSeconds(12))
            )
        );
    }

    private static (double Probe, double MaxProbe, double Refresh, double Lease) Seconds(
        Action<IServiceCollection> configure
    )
    {
        using var host = Host.CreateEmptyApplicationBuilder(new())
            .UseOrleans(silo => configure(silo.UseRaftClustering().Services))
            .Build();
        var directory = host.Services.GetRequiredService<IOptions<GrainDirectoryOptions>>().Value;
        var probes = host.Services.GetRequiredService<IOptionsMonitor<ClusterMembershipOptions>>().CurrentValue;
        Assert.Empty(OrleansConnections.FindDifferences(host.Services));
        Assert.Equal(new ClusterMembershipOptions().IAmAliveTablePublishTimeout, probes.IAmAliveTablePublishTimeout);
        return (
            probes.ProbeTimeout.TotalSeconds,
            probes.MaxProbeTimeout.TotalSeconds,
            probes.TableRefreshTimeout.TotalSeconds,
            directory.RangeLeaseDuration.TotalSeconds
        );
    }
}
