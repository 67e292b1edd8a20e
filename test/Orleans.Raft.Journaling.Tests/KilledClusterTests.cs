using System.Diagnostics;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>Three silo processes on real disks, whose journals are configured by settings.</summary>
[Trait("Suite", "Slow")]
public sealed class KilledClusterTests(ITestOutputHelper output) : IDisposable
{
    private readonly TemporaryDirectory _data = new();
    private readonly int[] _ports = LoopbackPorts.Take(9);
    private Child[] _silos = [];

    [Fact]
    public async Task Durable_collections_and_jobs_survive_the_kill_of_all_silos()
    {
        Start();
        var acknowledged = 0;
        for (; acknowledged < 40; acknowledged++)
        {
            await UntilAsync(acknowledged % 3, $"add numbers {acknowledged}", "done");
        }

        // Both jobs are in one journal, which the first silo owns. The kill comes before their time.
        var due = TimeProvider.System.GetUtcNow().AddSeconds(15).UtcTicks;
        var cancelled = await _silos[0].AskAsync($"schedule jobs 1 {due}");
        await _silos[0].AskAsync($"schedule jobs 2 {due}");
        Assert.Equal("True", await _silos[1].AskAsync($"cancel jobs {cancelled}"));

        var underWay = _silos[2].AskAsync($"add numbers {acknowledged}");
        Array.ForEach(_silos, static silo => silo.Kill());
        acknowledged += await underWay == "done" ? 1 : 0;
        Start();

        await UntilAsync(1, "show jobs", "2;2;2");
        await UntilAsync(0, "show numbers", Numbers(acknowledged), Numbers(41));
        await UntilAsync(2, "add numbers 40", "done");
        await UntilAsync(2, "show numbers", Numbers(41));
        await UntilAsync(0, "show jobs", "2;2;2");
    }

    public void Dispose()
    {
        Stop();
        _data.Dispose();
    }

    private static string Numbers(int count) =>
        string.Join(';', Enumerable.Repeat(string.Join(',', Enumerable.Range(0, count)), 3));

    private async Task UntilAsync(int silo, string line, params string[] expected)
    {
        var watch = Stopwatch.StartNew();
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        while (await _silos[silo].AskAsync(line) is var answer && !expected.Contains(answer))
        {
            Assert.True(answer is not null && watch.Elapsed < TimeSpan.FromMinutes(2), $"{line}: {answer}");
            await pace.WaitForNextTickAsync();
        }
    }

    private void Stop()
    {
        foreach (var silo in _silos)
        {
            output.WriteLine(silo.Output);
            silo.Dispose();
        }
    }

    private void Start()
    {
        Stop();
        _silos =
        [
            .. Enumerable
                .Range(0, 3)
                .Select(silo => new Child(typeof(Program).Assembly.Location, SettingsOf(silo))
                {
                    Name = $"s{silo + 1}",
                    IsSilo = true,
                }),
        ];
    }

    private string[] SettingsOf(int silo) =>
        [
            $"Orleans:Name=s{silo}",
            "Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1",
            $"Orleans:Endpoints:SiloPort={_ports[silo]}",
            $"Orleans:Endpoints:GatewayPort={_ports[3 + silo]}",
            "Orleans:Clustering:ProviderType=Raft",
            .. Enumerable
                .Range(0, 3)
                .Select(voter => $"Orleans:Clustering:Voters:s{voter}=127.0.0.1:{_ports[6 + voter]}"),
            $"Orleans:Raft:DataDirectory={Path.Combine(_data.Path, $"s{silo}")}",
            "Orleans:Journaling:Default:ProviderType=Raft",
            "Orleans:Journaling:Default:Groups=3",
        ];
}
