using RigApplication;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Application.Tests;

/// <summary>A restore whose process is killed. <c>ORLEANS_RAFT_RESTORE_SILOS</c> sets the number of silos.</summary>
[Trait("Verdict", "Safety")]
public sealed class RestoreTests(ITestOutputHelper output)
{
    // Twice what a restore has under way.
    private const int States = 1200;
    private const int Bytes = 14_000;

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task A_restore_continues_after_its_silo_was_killed()
    {
        var count = int.TryParse(Environment.GetEnvironmentVariable("ORLEANS_RAFT_RESTORE_SILOS"), out var set)
            ? set
            : 1;
        int[] silos = [.. Enumerable.Range(1, count)];
        await using var rig = new SiloRig(output.WriteLine) { Voters = silos };
        rig.Settings["Orleans:Raft:Backup:Directory"] = rig.PathOf("backups");
        await rig.StartAsync(silos);
        await rig.ConnectAsync();
        var batch = new WorkBatch(rig);
        await Parallel.ForAsync(0, States, WorkBatch.Gently, async (number, _) => await batch[number].WorkAsync(Bytes));
        Assert.Equal("b", await rig[1].AskAsync("backup b"));
        await rig.KillAsync(silos);
        rig.Wipe(silos);

        await rig.StartAsync(silos);
        Assert.Null(await rig[1].Process.AskAsync("die-restoring b"));
        await rig.KillAsync(1);
        await rig.StartAsync(1);

        Assert.Equal($"{States}", await rig[count].AskAsync("restore b"));
        await Until.TrueAsync(() => rig[count].Process.Output.Contains("continues after", StringComparison.Ordinal));
        Assert.Equal(States, await batch.CountStoredAsync(States));
    }
}
