using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Clustering;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Cluster.Tests.Upgrade;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>A silo whose disk quota is used up, on a volume that reports plenty of room. See <c>quota.c</c>.</summary>
[Trait("Pace", "Light")]
public sealed class QuotaTests(ITestOutputHelper output)
{
    private readonly List<string> _acknowledged = [];
    private int _keys;

    [SkippableFact]
    public async Task An_exceeded_quota_rejects_writes_as_a_full_disk_does_and_neither_stops_the_silo_nor_its_start()
    {
        using var tools = new TemporaryDirectory();
        var library = Path.Combine(tools.Path, "quota.so");
        var source = Path.Combine(Programs.Repository, "test/Orleans.Raft.Cluster.Tests/Provider/quota.c");
        var (code, errors) = await SiloBuild.RunAsync(
            tools.Path,
            Requires.Command("cc", "gcc"),
            $"-shared -fPIC -o quota.so \"{source}\" -ldl"
        );
        Assert.True(code == 0, errors);

        using var disk = new SmallDisk(150 << 10);
        await using var rig = new SiloRig(output.WriteLine) { Voters = [1] };
        var silo = new ProviderSilo(rig, rig.ArgumentsOf("s1") with { Data = disk.Directory })
        {
            Options = "budget=2",
            Variables = { ["LD_PRELOAD"] = library },
        };
        await silo.StartAsync();
        await WriteUntilAsync(silo, isDone: true);

        await ExceedAsync(silo, disk);
        Assert.Contains("disk quota", silo.Log, StringComparison.Ordinal);
        disk.Empty();
        await WriteUntilAsync(silo, isDone: true);

        await ExceedAsync(silo, disk);
        await silo.KillAsync();
        await silo.StartAsync();
        await AssertReadableAsync(silo);
        disk.Empty();
        await WriteUntilAsync(silo, isDone: true);
        await silo.StopAsync();
        Assert.DoesNotContain("store stopped", silo.Output, StringComparison.Ordinal);
    }

    // The log has room in its present file, so the state store is the first to meet the quota.
    private async Task ExceedAsync(ProviderSilo silo, SmallDisk disk)
    {
        disk.Fill();
        await WriteUntilAsync(silo, isDone: false);
        await Until.AsyncTrue(
            () => Task.FromResult(silo.Log),
            static log => log.Contains("takes no commands", StringComparison.Ordinal)
        );
        await AssertReadableAsync(silo);
    }

    private Task WriteUntilAsync(ProviderSilo silo, bool isDone) =>
        Until.AsyncTrue(
            async () =>
            {
                var keys = Enumerable.Range(0, 50).Select(_ => $"k{_keys++}").ToList();
                foreach (var key in keys)
                {
                    if ((await silo.DoAsync("write", key, null, key)).Outcome != "done")
                    {
                        return false;
                    }

                    _acknowledged.Add(key);
                }

                return true;
            },
            areDone => areDone == isDone
        );

    private async Task AssertReadableAsync(ProviderSilo silo)
    {
        foreach (var key in _acknowledged)
        {
            var read = await Until.AsyncTrue(
                () => silo.DoAsync("read", key, null, null),
                static answer => answer.Outcome == "done"
            );
            Assert.Equal(key, read.Text);
        }
    }
}
