using System.Collections.Concurrent;
using System.Globalization;
using ClusteringSilo;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.History;

/// <summary>Transactions on three processes, under SIGKILL, SIGSTOP and stalled disks.</summary>
public sealed class TransferTests(ITestOutputHelper output)
{
    private readonly ConcurrentDictionary<string, string> _outcomes = new();
    private int _transfers;
    private int _audits;

    [Fact]
    [Trait("Pace", "Alone")]
    [Trait("Suite", "Nightly")]
    public async Task The_sum_holds_in_each_read_and_the_index_has_exactly_the_committed_transfers()
    {
        await using var scene = new HistoryScene(output, "bank=true budget=3");
        await scene.RunAsync(stateClients: 1, reminderClients: 0, async () =>
        {
            using var stop = new CancellationTokenSource();
            var callers = Enumerable.Range(0, 8).Select(caller => CallAsync(scene, caller, stop.Token)).ToList();
            try
            {
                await AdvanceAsync(callers);
                await Task.WhenAll(scene.Silos.Take(2).Select(static silo => silo.DoAsync("stall", "5", null, null)));
                foreach (var silo in scene.Silos.Take(2))
                {
                    await AdvanceAsync(callers);
                    await silo.KillAsync();
                    await AdvanceAsync(callers);
                    await scene.ReturnAsync(silo, HistoryScene.ThisBuild);
                }

                await scene.Silos[2].SignalAsync("STOP");
                await scene.Silos[0].DoAsync("stall", "3", null, null);
                await scene.Silos[2].SignalAsync("CONT");
                await AdvanceAsync(callers);
            }
            finally
            {
                await stop.CancelAsync();
                await Task.WhenAll(callers);
            }

            output.WriteLine($"{_audits} audits; {string.Join(", ", _outcomes.CountBy(static one => one.Value))}");
            var balances = BalancesOf(await InsistAsync(scene, "balances"));
            var receipts = ReceiptsOf(await InsistAsync(scene, "receipts"));
            for (var account = 0; account < balances.Length; account++)
            {
                var name = $"account{account}";
                var listed = receipts.Count(one => one[2] == name) - receipts.Count(one => one[1] == name);
                Safety.Holds(balances[account] == listed, $"{name} has {balances[account]}, and receipts for {listed}");
            }
        });
    }

    private static Task<ProviderAnswer> InsistAsync(HistoryScene scene, string verb) =>
        Until.AsyncTrue(() => scene.Silos[0].DoAsync(verb, "-", null, null), static answer => answer.Outcome is "done");

    private static int[] BalancesOf(ProviderAnswer answer) =>
        [.. answer.Text!.Split(',').Select(static one => int.Parse(one, CultureInfo.InvariantCulture))];

    private static string[][] ReceiptsOf(ProviderAnswer answer) =>
        [.. answer.Text!.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(static one => one.Split(':'))];

    private async Task AdvanceAsync(List<Task> callers)
    {
        var (transfers, audits) = (_transfers + 100, _audits + 10);
        await Until.TrueAsync(
            () => (_transfers >= transfers && _audits >= audits) || callers.Exists(static one => one.IsCompleted),
            "The transactions do not continue."
        );
        await Task.WhenAll(callers.Where(static one => one.IsCompleted));
    }

    private async Task CallAsync(HistoryScene scene, int caller, CancellationToken stopping)
    {
        var random = new Random(scene.Seed ^ caller);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(caller == 0 ? 300 : 20));
        for (var call = 0; !stopping.IsCancellationRequested; call++)
        {
            var silo = random.GetItems(scene.Silos, 1)[0];
            await (
                caller == 0 ? CompareAsync(silo)
                : caller == 1 ? AuditAsync(silo)
                : TransferAsync(silo, $"receipt{caller}-{call}", random)
            );
            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private async Task TransferAsync(ProviderSilo silo, string receipt, Random random)
    {
        var payer = random.Next(TransferBank.Accounts);
        var payee = (payer + random.Next(1, TransferBank.Accounts)) % TransferBank.Accounts;
        var answer = await silo.DoAsync("transfer", receipt, $"account{payer}", $"account{payee}");
        _outcomes[receipt] = answer.Outcome;
        Interlocked.Add(ref _transfers, answer.Outcome is "done" ? 1 : 0);
    }

    private async Task AuditAsync(ProviderSilo silo)
    {
        if (await silo.DoAsync("balances", "-", null, null) is { Outcome: "done" } answer)
        {
            Safety.Holds(BalancesOf(answer).Sum() == 0, $"A transaction has read the balances {answer.Text}");
            Interlocked.Increment(ref _audits);
        }
    }

    private async Task CompareAsync(ProviderSilo silo)
    {
        var acknowledged = _outcomes.Where(static one => one.Value is "done").Select(static one => one.Key).ToList();
        if (await silo.DoAsync("receipts", "-", null, null) is { Outcome: "done" } answer)
        {
            var listed = ReceiptsOf(answer).Select(static one => one[0]).ToHashSet();
            Safety.Holds(listed.IsSupersetOf(acknowledged), "The index lacks an acknowledged transfer.");
            Safety.Holds(
                !listed.Any(one => _outcomes.GetValueOrDefault(one) is "failed"),
                "The index has an aborted transfer."
            );
        }
    }
}
