using System.Diagnostics;
using RigApplication;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Application.Tests;

/// <summary>A silo does not start empty by mistake (docs/safety/history.md#empty-directories).</summary>
public sealed class DataDirectoryTests(ITestOutputHelper output)
{
    private const string Setting = "Orleans:Raft:DataDirectory";

    [Fact]
    [Trait("Suite", "Slow")]
    [Trait("Verdict", "Safety")]
    public async Task The_default_directory_is_created_only_in_development_and_the_printed_command_moves_its_data()
    {
        await using var rig = new SiloRig(output.WriteLine) { Voters = [1] };
        rig[1].Settings[Setting] = null!;
        Assert.Contains("s1 has no data directory", await DeployAsync("Production"), StringComparison.Ordinal);

        Assert.Null(await DeployAsync("Development"));
        await rig.ConnectAsync();
        var batch = new WorkBatch(rig);
        await batch[0].WorkAsync();
        await rig.KillAsync(1);
        Assert.Null(await DeployAsync("Production"));

        rig[1].Settings[Setting] = rig.PathOf("it's a volume");
        var refusal = await DeployAsync("Production");
        Assert.NotNull(refusal);
        var move = refusal.Split('\n').First(static line => line.StartsWith("  mkdir", StringComparison.Ordinal));
        await Child.RunAsync(new ProcessStartInfo("sh", ["-c", move]));
        Assert.Null(await DeployAsync("Production"));
        await rig.ConnectAsync();
        Assert.Equal(1, await batch.CountStoredAsync(1));

        Task<string?> DeployAsync(string environment)
        {
            rig.Variables["DOTNET_ENVIRONMENT"] = environment;
            return rig.DeployAsync([1], static _ => Task.CompletedTask);
        }
    }
}
