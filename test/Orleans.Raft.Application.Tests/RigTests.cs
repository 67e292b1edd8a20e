using System.Net;
using RigApplication;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Application.Tests;

/// <summary>The rig's faults take effect, and its counts are true.</summary>
public sealed class RigTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_call_that_fails_is_counted_and_not_repeated()
    {
        var calls = await Arrivals.AtOnceAsync(5, static number =>
            number < 3 ? Task.CompletedTask : throw new IOException("full")
        );

        Assert.Equal("3 of 5 calls succeeded; 2 IOException: full", $"{calls}");
    }

    [Fact]
    [Trait("Suite", "Slow")]
    [Trait("Verdict", "Safety")]
    public async Task Calls_keep_arriving_while_a_silo_is_paused_and_only_stored_work_counts()
    {
        await using var rig = new SiloRig(output.WriteLine) { Voters = [1], Processors = 16 };
        await rig.StartAsync(1);
        await rig.ConnectAsync();
        Assert.Equal("16", await rig[1].AskAsync("processors"));
        var (batch, resumed) = (new WorkBatch(rig), TimeSpan.Zero);

        await rig[1].Process.PauseAsync();
        var calls = await Arrivals.AtRateAsync(
            100,
            number => batch[number].WorkAsync(),
            async arrivals =>
            {
                await Until.TrueAsync(() => arrivals.Arrived >= 50);
                resumed = arrivals.Now;
                await rig[1].Process.ResumeAsync();
            }
        );

        Assert.True(calls.Succeeded == calls.Arrived, $"{calls}");
        Assert.All(calls.Ended, call => Assert.True(call.Due + call.Duration > resumed));
        Assert.Equal(TimeSpan.FromSeconds(0.25), calls.Ended.Select(static call => call.Due).Order().ElementAt(25));
        await batch[calls.Arrived].WorkOnDeactivationAsync(0);
        Assert.Equal(calls.Arrived, await batch.CountStoredAsync(calls.Arrived + 1));
        Assert.Equal(0, await batch.CountStoredAsync(calls.Arrived, times: 2));
    }

    [SkippableFact]
    [Trait("Suite", "Slow")]
    public async Task Silos_on_machines_of_their_own_keep_all_acknowledged_work_while_packets_are_lost()
    {
        Requires.Root();
        Requires.Command("ip", "iproute2");
        Requires.Command("nft", "nftables");
        await using var network = await RigNetwork.CreateAsync(3);
        await using var rig = new SiloRig(output.WriteLine) { Network = network };
        rig.Settings["Orleans:GrainStorage:raft:Groups"] = "3";
        await rig.StartAsync(1, 2, 3);
        await rig.ConnectAsync();
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var batch = new WorkBatch(rig);
        await batch[0].WorkAsync();
        await PingAsync(3, bytes: 3000);

        var calls = await Arrivals.AtRateAsync(
            50,
            number => batch[number].WorkAsync(),
            async _ =>
            {
                await network.LoseAsync(3, percent: 20);
                await Until.AsyncTrue(network.CountDroppedAsync, static packets => packets >= 10);
                await PingAsync(3, bytes: 1);
                await network.MendAsync();

                await network.DropAboveAsync(3, bytes: 1400);
                await AssertHeldAsync(PingAsync(3, bytes: 3000), passing: PingAsync(3, bytes: 1));

                await network.SilenceAsync(3);
                await AssertHeldAsync(PingAsync(3, bytes: 1), passing: PingAsync(2, bytes: 3000));
            }
        );

        output.WriteLine($"{calls}");
        Assert.NotEqual(0, calls.Succeeded);
        Assert.InRange(await batch.CountStoredAsync(calls.Arrived), calls.Succeeded, calls.Arrived);

        async Task PingAsync(int silo, int bytes)
        {
            using var answer = await http.GetAsync($"{rig[silo].AdminUrl}/api/v1/status?{new string('x', bytes)}");
            Assert.Equal(HttpStatusCode.Unauthorized, answer.StatusCode);
        }

        async Task AssertHeldAsync(Task held, Task passing)
        {
            await passing;
            await Until.AsyncTrue(network.CountDroppedAsync, static packets => packets >= 3);
            Assert.False(held.IsCompleted);
            await network.MendAsync();
            await held;
        }
    }
}
