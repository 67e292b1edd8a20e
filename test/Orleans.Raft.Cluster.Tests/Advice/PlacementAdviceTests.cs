using System.IO.Compression;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Hosting;
using Orleans.Raft.Tool;
using Orleans.Raft.Wire;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>Follows the advice that is printed while no replica can be placed.</summary>
[Trait("Pace", "Waiting")]
public sealed class PlacementAdviceTests
{
    [Fact]
    [Trait("Remedy", "no-holder: silo add")]
    public async Task A_new_provider_without_any_holder_gets_its_groups_when_a_silo_is_added()
    {
        var hasMore = false;
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
        {
            if (hasMore)
            {
                orleans.AddRaftGrainStorage("more", (RaftGrainStorageOptions more) =>
                    (more.Groups, more.ReplicationFactor) = (1, 1)
                );
            }
        });
        await scene.StartAsync(0);

        // Concurrent removals in release 0.1.0 could leave a catalog like this.
        var control = scene.Silos[0].GetRequiredService<LocalRaft>().Opened.Control;
        await control.ProposeAsync(new MetaCommand.Move { Retire = "s1" }, CancellationToken.None);
        await scene.Silos.StopAsync(0);
        hasMore = true;
        await scene.Silos.StartAsync(0);

        var storage = scene.Silos[0].GetRequiredKeyedService<IGrainStorage>("more");
        await Until.AsyncTrue(
            () =>
                Record.ExceptionAsync(() =>
                    storage.ReadStateAsync("s", GrainId.Create("note", "a"), new GrainState<Note>())
                ),
            static error => error?.Message.Contains(Remedies.NoHolder().Clause, StringComparison.Ordinal) is true
        );
        await Until.AsyncTrue(
            () => scene.RunAsync(["status"]),
            static run => run.Output.Contains(Remedies.NoHolder().Text, StringComparison.Ordinal)
        );
        await scene.ExpectAsync("silo add s1");
        await scene.Silos.BecomeWholeAsync("more");
        await scene.ExpectAsync("status --wait 60");
    }

    [Fact]
    public async Task An_upgrade_that_waits_for_a_silo_that_is_gone_completes_when_that_silo_is_removed()
    {
        using var data = new TemporaryDirectory();
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "cluster-0.1.0.zip"), data.Path);
        var (voters, ports) = (GoldenHost.FreeVoters(), LoopbackPorts.Take(3));
        var hosts = GoldenHost
            .Names.Select(
                (name, silo) =>
                    GoldenHost.Build(name, data.Path, voters, orleans =>
                        orleans
                            .UseRaftReminderService(static options => options.Groups = 2)
                            .AddRaftAdmin(admin => admin.Url = $"http://127.0.0.1:{ports[silo]}")
                    )
            )
            .ToArray();
        try
        {
            // The fourth silo of this cluster never starts with this release.
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(180));
            await Task.WhenAll(hosts.Select(host => host.StartAsync(limit.Token)));
            var groups = hosts[0].Services.GetRequiredService<LocalRaft>().Groups;
            await Until.TrueAsync(() => groups.FeatureLevel == FeatureLevels.Floor);
            var removal = await RunAsync("silo remove s4 --yes");
            Assert.True(removal.Code == 0, $"{removal}");
            await Until.AsyncTrue(
                () => Task.FromResult(groups.FeatureLevel),
                static level => level == FeatureLevels.Known
            );
            await Task.WhenAll(hosts.Select(host => host.StopAsync(limit.Token)));
        }
        finally
        {
            Array.ForEach(hosts, static host => host.Dispose());
        }

        async Task<ToolRun> RunAsync(string line)
        {
            using var output = new StringWriter();
            using var errors = new StringWriter();
            var code = await CommandLine
                .RunAsync(
                    [.. line.Split(' '), "--url", $"http://127.0.0.1:{ports[0]}"],
                    TextReader.Null,
                    output,
                    errors
                )
                .WaitAsync(TimeSpan.FromSeconds(90));
            return new ToolRun(code, output.ToString(), errors.ToString());
        }
    }
}
