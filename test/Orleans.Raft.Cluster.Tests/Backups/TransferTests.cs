using Orleans.Raft.Cluster.Tests.History;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>A <see cref="Bank"/> works while backups are taken and silo processes are killed.</summary>
[Trait("Verdict", "Safety")]
public sealed class TransferTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Every_restored_sum_is_right_although_leaders_are_killed_during_backups()
    {
        using var directory = new TemporaryDirectory();
        var backups = new List<(string Name, int[] Completed)>();
        await using (var cluster = new HistoryScene(output, "groups=12"))
        {
            output.WriteLine($"seed {cluster.Seed}");
            await Task.WhenAll(cluster.Silos.Select(silo => silo.StartAsync()));
            await HistoryScene.IsDoneAsync(cluster.Silos[0], "whole");
            var bank = new Bank(cluster);
            await bank.RunAsync(async () =>
            {
                // Each silo is killed once, so the leader of every group is.
                foreach (var (place, victim) in cluster.Silos.Index())
                {
                    var taker = cluster.Silos[(place + 1) % 3];
                    await BackUpAsync(bank, taker, meanwhile: () => Task.CompletedTask);
                    await BackUpAsync(bank, taker, meanwhile: victim.KillAsync);
                    await (
                        place < 2 ? BackUpAsync(bank, taker, meanwhile: () => victim.StartAsync()) : Task.CompletedTask
                    );
                }
            });
        }

        foreach (var (name, completed) in backups)
        {
            await AuditAsync(new RaftBackupDirectory(directory.Path), name, completed);
        }

        async Task BackUpAsync(Bank bank, ProviderSilo taker, Func<Task> meanwhile)
        {
            var name = $"b{backups.Count}";
            await bank.AdvanceAsync();
            backups.Add((name, bank.Completed));
            var taking = taker.DoAsync("backup", name, null, directory.Path);
            await meanwhile();
            Assert.True(await taking is { Outcome: "done" }, $"{await taking}\n{taker.Output}");
        }
    }

    private async Task AuditAsync(RaftBackupDirectory directory, string name, int[] completed)
    {
        await using var scene = new BackupScene(silos: 1, groups: 2);
        await scene.StartAsync();
        await scene.Backups(0).RestoreAsync(name, directory);
        await Bank.AuditAsync(scene.Storage(0), name, completed);
        output.WriteLine($"{name}: the sums are right after at least {completed.Sum()} transfers");
    }
}
