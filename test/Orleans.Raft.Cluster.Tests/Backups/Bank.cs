using System.Globalization;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>
/// Tellers that move money between accounts in different groups. A transfer is a debit that notes what it owes, and
/// then a credit. At any one moment a teller's accounts therefore add up, if the last debit counts while it has no
/// credit. Accounts from different moments do not.
/// </summary>
/// <param name="cluster">Has the accounts.</param>
/// <param name="pace">The least time between the starts of two transfers of a teller; null for none.</param>
internal sealed class Bank(HistoryScene cluster, TimeSpan? pace = null)
{
    private const int Tellers = 8;
    private const int Accounts = 6;
    private const int Opening = 1_000_000;

    private readonly int[] _completed = new int[Tellers];

    /// <summary>The number of each teller's last transfer that is complete.</summary>
    public int[] Completed => [.. _completed];

    /// <summary>Checks the sums in a restored provider, and returns the number of each teller's last transfer.</summary>
    /// <param name="storage">The provider.</param>
    /// <param name="name">The backup.</param>
    /// <param name="completed">The transfers that were complete before its moment.</param>
    public static async Task<int[]> AuditAsync(IGrainStorage storage, string name, int[] completed)
    {
        var found = new int[Tellers];
        for (var teller = 0; teller < Tellers; teller++)
        {
            var accounts = new List<int[]>();
            for (var account = 0; account < Accounts; account++)
            {
                var answer = await StorageCaller.DoAsync(storage, "read", $"t{teller}a{account}", null, null);
                Assert.Equal("done", answer.Outcome);
                accounts.Add([
                    .. (answer.Text ?? $"{Opening},0,0")
                        .Split(',')
                        .Select(text => int.Parse(text, CultureInfo.InvariantCulture)),
                ]);
            }

            var last = found[teller] = accounts.Max(account => account[1]);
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

        return found;
    }

    /// <summary>Lets the tellers work during a scene.</summary>
    public async Task RunAsync(Func<Task> scene)
    {
        using var stop = new CancellationTokenSource();
        var tellers = Task.WhenAll(Enumerable.Range(0, Tellers).Select(teller => MoveAsync(teller, stop.Token)));
        try
        {
            await scene();
        }
        finally
        {
            await stop.CancelAsync();
            await tellers;
        }
    }

    /// <summary>Waits until every teller has made further transfers.</summary>
    public Task AdvanceAsync()
    {
        var before = Completed;
        return Until.AsyncTrue(
            () => Task.FromResult(_completed.Zip(before).Min(one => one.First - one.Second)),
            more => more > 1
        );
    }

    private async Task MoveAsync(int teller, CancellationToken stop)
    {
        var (random, balances) = (new Random(cluster.Seed + teller), Enumerable.Repeat(Opening, Accounts).ToArray());
        using var timer = pace is { } period ? new PeriodicTimer(period) : null;
        var tags = new string?[Accounts];
        for (var transfer = 1; !stop.IsCancellationRequested; transfer++)
        {
            var (from, amount) = (random.Next(Accounts), random.Next(1, 1000));
            var to = (from + random.Next(1, Accounts)) % Accounts;
            await WriteAsync(from, $"{balances[from] -= amount},{transfer},{amount}");
            await WriteAsync(to, $"{balances[to] += amount},{transfer},0");
            _completed[teller] = transfer;
            await (timer?.WaitForNextTickAsync(CancellationToken.None) ?? ValueTask.FromResult(true));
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
}
