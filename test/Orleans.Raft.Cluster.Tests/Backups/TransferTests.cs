using System.Globalization;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.History;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>
/// Tellers move money between accounts in different groups while backups are taken and silo processes are killed. A
/// transfer is a debit that notes what it owes, and then a credit. At any one moment a teller's accounts therefore add up,
/// if the last debit counts while it has no credit. Accounts from different moments do not.
/// </summary>
public sealed class TransferTests(ITestOutputHelper output)
{
    private const int Tellers = 8;
    private const int Accounts = 6;
    private const int Opening = 1_000_000;

    // The number of each teller's last transfer that is complete.
    private readonly int[] _completed = new int[Tellers];

    [Fact]
    public async Task Every_restored_sum_is_right_although_leaders_are_killed_during_backups()
    {
        using var directory = new TemporaryDirectory();
        var backups = new List<(string Name, int[] Completed)>();
        await using (var cluster = new ProviderCluster(output, "groups=12"))
        {
            output.WriteLine($"seed {cluster.Seed}");
            await Task.WhenAll(cluster.Silos.Select(silo => silo.StartAsync()));
            await ProviderCluster.IsDoneAsync(cluster.Silos[0], "whole");
            using var stop = new CancellationTokenSource();
            var tellers = Task.WhenAll(
                Enumerable.Range(0, Tellers).Select(teller => MoveAsync(cluster, teller, stop.Token))
            );
            try
            {
                // Each silo is killed once, so the leader of every group is.
                foreach (var (place, victim) in cluster.Silos.Index())
                {
                    var taker = cluster.Silos[(place + 1) % 3];
                    await BackUpAsync(taker, meanwhile: () => Task.CompletedTask);
                    await BackUpAsync(taker, meanwhile: victim.KillAsync);
                    await (place < 2 ? BackUpAsync(taker, meanwhile: () => victim.StartAsync()) : Task.CompletedTask);
                }
            }
            finally
            {
                await stop.CancelAsync();
                await tellers;
            }
        }

        foreach (var (name, completed) in backups)
        {
            await AuditAsync(new RaftBackupDirectory(directory.Path), name, completed);
        }

        async Task BackUpAsync(ProviderSilo taker, Func<Task> meanwhile)
        {
            var (name, before) = ($"b{backups.Count}", _completed.ToArray());
            await Until.AsyncTrue(
                () => Task.FromResult(_completed.Zip(before).Min(one => one.First - one.Second)),
                more => more > 1
            );
            backups.Add((name, [.. _completed]));
            var taking = taker.DoAsync("backup", name, null, directory.Path);
            await meanwhile();
            Assert.True(await taking is { Outcome: "done" }, $"{await taking}\n{taker.Output}");
        }
    }

    private async Task MoveAsync(ProviderCluster cluster, int teller, CancellationToken stop)
    {
        var (random, balances) = (new Random(cluster.Seed + teller), Enumerable.Repeat(Opening, Accounts).ToArray());
        var tags = new string?[Accounts];
        for (var transfer = 1; !stop.IsCancellationRequested; transfer++)
        {
            var (from, amount) = (random.Next(Accounts), random.Next(1, 1000));
            var to = (from + random.Next(1, Accounts)) % Accounts;
            await WriteAsync(from, $"{balances[from] -= amount},{transfer},{amount}");
            await WriteAsync(to, $"{balances[to] += amount},{transfer},0");
            _completed[teller] = transfer;
        }

        // Repeats the write until it is known to be there.
        async Task WriteAsync(int account, string text)
        {
            while (!stop.IsCancellationRequested)
            {
                var (silo, key) = (cluster.Silos[random.Next(3)], $"t{teller}a{account}");
                var answer = await silo.DoAsync("write", key, tags[account], text);
                var found =
                    answer.Outcome == "done"
                        ? answer with
                        {
                            Text = text,
                        }
                        : await silo.DoAsync("read", key, null, null);
                if (found.Outcome == "done" && found.Text == text)
                {
                    tags[account] = found.ETag;
                    return;
                }
            }
        }
    }

    private async Task AuditAsync(RaftBackupDirectory directory, string name, int[] completed)
    {
        await using var scene = new BackupScene(silos: 1, groups: 2);
        await scene.StartAsync();
        await scene.Backups(0).RestoreAsync(name, directory);
        for (var teller = 0; teller < Tellers; teller++)
        {
            var accounts = new List<int[]>();
            for (var account = 0; account < Accounts; account++)
            {
                var answer = await StorageCaller.DoAsync(scene.Storage(0), "read", $"t{teller}a{account}", null, null);
                Assert.Equal("done", answer.Outcome);
                accounts.Add([
                    .. (answer.Text ?? $"{Opening},0,0")
                        .Split(',')
                        .Select(text => int.Parse(text, CultureInfo.InvariantCulture)),
                ]);
            }

            var last = accounts.Max(account => account[1]);
            var underWay = accounts.Where(account => account[1] == last).ToArray() is [var debit] ? debit[2] : 0;
            Assert.Equal(
                (name, teller, Accounts * Opening),
                (name, teller, accounts.Sum(account => account[0]) + underWay)
            );
            Assert.True(
                last >= completed[teller],
                $"{name} lacks transfers of teller {teller} that were complete before"
            );
        }

        output.WriteLine($"{name}: the sums are right after at least {completed.Sum()} transfers");
    }
}
