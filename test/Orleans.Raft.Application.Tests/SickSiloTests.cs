using System.Diagnostics;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Application.Tests;

/// <summary>One of three machines is sick. The output has the times of the writes through another one.</summary>
[Trait("Suite", "Slow")]
[Trait("Suite", "Nightly")]
public sealed class SickSiloTests(ITestOutputHelper output)
{
    private readonly Stopwatch _clock = new();

    [SkippableFact]
    public Task A_silo_that_loses_packets_is_named_and_no_other_may_stop() =>
        RunAsync(
            async (rig, network) =>
            {
                await network.LoseAsync(3, percent: 20);
                await WriteUntilAsync(rig, 1, "raft", "The silo s3 answers slowly");
                await WriteUntilAsync(rig, 1, "raft-can-stop", "Replicas on s3 don't count");
                await WriteAsync(rig, rounds: 12);
            }
        );

    [SkippableFact]
    public Task A_silo_with_a_wrong_MTU_advises_no_recovery_and_leaves_the_load_balancer() =>
        RunAsync(
            async (rig, network) =>
            {
                await network.DropAboveAsync(3, bytes: 1400);
                await WriteUntilAsync(rig, 3, "raft-traffic", "serves callers");
                var advice = await WriteUntilAsync(rig, 3, "raft", "through this silo fail");
                Assert.DoesNotContain("recover", advice, StringComparison.Ordinal);
                await WriteUntilAsync(rig, 1, "raft", "s3 does not answer, although");
                await rig[1].ExpectAsync("check raft-traffic", "Healthy");
            }
        );

    [SkippableFact]
    public Task A_silo_that_hardly_gets_a_processor_is_named_and_not_told_to_start() =>
        RunAsync(
            async (rig, _) =>
            {
                var named = WriteUntilAsync(rig, 1, "raft", "The silo s3 answers slowly");
                using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
                while (!named.IsCompleted)
                {
                    await rig[3].Process.PauseAsync();
                    await pace.WaitForNextTickAsync();
                    await rig[3].Process.ResumeAsync();
                }

                Assert.DoesNotContain("Start s3", await named, StringComparison.Ordinal);
            }
        );

    private async Task RunAsync(Func<SiloRig, RigNetwork, Task> scene)
    {
        Requires.Root();
        Requires.Command("ip", "iproute2");
        Requires.Command("nft", "nftables");
        await using var network = await RigNetwork.CreateAsync(3);
        await using var rig = new SiloRig(output.WriteLine) { Network = network };
        rig.Settings["Orleans:GrainStorage:raft:Groups"] = "3";

        // An evicted silo exits, and could not be asked.
        rig.Settings["Orleans:Clustering:EvictAfter"] = "00:03:00";
        await rig.StartAsync(1, 2, 3);
        await Task.WhenAll(rig.Running.Select(static silo => silo.ExpectAsync("check raft-traffic", "Healthy")));
        await WriteAsync(rig, rounds: 6);
        _clock.Start();
        await scene(rig, network);
    }

    private async Task WriteAsync(SiloRig rig, int rounds)
    {
        for (var round = 0; round < rounds; round++)
        {
            Assert.StartsWith("p90", await AskAsync(rig[1], "time-writes"), StringComparison.Ordinal);
        }
    }

    private Task<string> WriteUntilAsync(SiloRig rig, int silo, string check, string text) =>
        Until.AsyncTrue(
            async () =>
            {
                await WriteAsync(rig, rounds: 1);
                return await AskAsync(rig[silo], $"check {check}");
            },
            answer => answer.Contains(text, StringComparison.Ordinal)
        );

    private async Task<string> AskAsync(RigSilo silo, string question)
    {
        var (began, answer) = (_clock.Elapsed, await silo.AskAsync(question));
        output.WriteLine($"At {began.TotalSeconds:0} s, {question} on {silo.Name}: {answer}");
        return answer;
    }
}
