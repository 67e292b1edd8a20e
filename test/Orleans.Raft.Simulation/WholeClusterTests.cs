using System.Diagnostics;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Simulation;

/// <summary>Runs the simulation of whole clusters, which needs processes of its own.</summary>
public sealed class WholeClusterTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_seed_keeps_every_rule() => Assert.Single(await HashesAsync("--seeds 1 --hashes"));

    // The seeds have other predecessors in each process, so nothing may carry over from one run to the next.
    [Fact]
    [Trait("Suite", "Slow")]
    public async Task Seeds_keep_every_rule_and_have_the_same_hash_in_other_processes()
    {
        var first = await HashesAsync("--seeds 3 --first 2 --hashes");
        var replay = await SimulateAsync("--seed 3 --verbose");

        Assert.Equal(3, first.Select(static line => line.Split("hash=")[1]).Distinct().Count());
        Assert.Equal(first[1], replay[^1]);
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task The_fixed_scenarios_keep_every_rule() =>
        Assert.NotEmpty(await HashesAsync("--scenarios --hashes --keep-going"));

    [SkippableTheory]
    [Trait("Suite", "Nightly")]
    [InlineData("--seeds 8 --first 5")]
    [InlineData("--seeds 9 --first 4 --scenario BusyVoters")]
    public async Task Further_seeds_keep_every_rule_and_have_the_same_hash_in_another_process(string arguments)
    {
        Skip.IfNot(Nightly.AreWanted, Nightly.WhySkipped);
        var first = await HashesAsync($"{arguments} --hashes");
        Assert.NotEmpty(first);
        Assert.Equal(first, await HashesAsync($"{arguments} --hashes"));
    }

    [Theory]
    [InlineData("", "Give one of")]
    [InlineData("--seeds many", "--seeds needs a positive number")]
    [InlineData("--seed 1 --scenario Typo", "There is no scenario 'Typo'")]
    [Trait("Suite", "Slow")]
    public async Task A_mistake_in_the_arguments_is_named(string arguments, string message)
    {
        await using var child = Start(arguments);
        Assert.Equal(2, await child.WaitForExitAsync());
        Assert.Contains(message, child.Output, StringComparison.Ordinal);
    }

    private static Child Start(string arguments) =>
        new(
            new ProcessStartInfo("bash", $"test/simulate --no-build {arguments}")
            {
                WorkingDirectory = Programs.Repository,
                Environment = { ["ORLEANS_RAFT_SIMULATION"] = Programs.Silo("Orleans.Raft.ClusterSimulation") },
            }
        )
        {
            Limit = TimeSpan.FromMinutes(30),
        };

    private static async Task<string[]> SimulateAsync(string arguments)
    {
        await using var child = Start(arguments);
        await child.WaitForSuccessAsync();
        return child.Lines;
    }

    private async Task<string[]> HashesAsync(string arguments)
    {
        var lines = await SimulateAsync(arguments);
        Array.ForEach(lines, output.WriteLine);
        return Array.FindAll(lines, static line => line.StartsWith("seed=", StringComparison.Ordinal));
    }
}
