using System.Collections.Concurrent;
using RigApplication;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Application.Tests;

/// <summary>Other builds of the application are deployed while a client places orders.</summary>
public sealed class NextBuildTests(ITestOutputHelper output)
{
    [Fact]
    [Trait("Suite", "Slow")]
    public async Task A_harmless_build_is_deployed_and_a_harmful_one_stops_at_its_first_silo()
    {
        await using var rig = new SiloRig(output.WriteLine);
        rig.Settings["Orleans:GrainStorage:raft:Groups"] = "3";
        Choose("First");
        await rig.StartAsync(1, 2, 3);
        await rig.ConnectAsync();
        var placed = new ConcurrentBag<int>();
        await PlaceAsync(1 << 20);

        var calls = await Arrivals.AtRateAsync(10, PlaceAsync, async _ =>
        {
            Choose("Harmless");
            Assert.Null(await rig.DeployAsync([1, 2, 3], IsWholeAsync));

            Choose("Harmful");
            var refusal = await rig.DeployAsync([1, 2, 3], IsWholeAsync);
            Assert.Contains("Shop.Card.Number was stored as number", refusal);
            Assert.Equal(["s2", "s3"], rig.Running.Select(static silo => silo.Name));

            Choose("First");
            Assert.Null(await rig.DeployAsync([1], IsWholeAsync));
        });

        output.WriteLine($"{calls}");
        foreach (var number in placed)
        {
            var found = await Until.AsyncTrue(
                () => rig.Client.GetGrain<IOrderGrain>(number).DescribeAsync(),
                static _ => true
            );
            Safety.Holds(found == $"Paid tea {number} 1234", $"Order {number} was acknowledged, and is now '{found}'.");
        }

        Assert.True(calls.Succeeded > calls.Arrived / 2, $"{calls}");

        void Choose(string build) => rig.Settings["Grains"] = Programs.Release(build);

        async Task PlaceAsync(int number)
        {
            await rig.Client.GetGrain<IOrderGrain>(number).PlaceAsync(number);
            placed.Add(number);
        }

        static Task IsWholeAsync(RigSilo silo) => silo.ExpectAsync("weak-groups", "0");
    }
}
