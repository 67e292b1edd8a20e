using RigApplication;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Application.Tests;

/// <summary>The examples of docs/guarantees.md#retrying-a-call.</summary>
[Trait("Verdict", "Safety")]
public sealed class RetryTests(ITestOutputHelper output)
{
    private const int Wallets = 20;

    [Theory]
    [InlineData("Calls")]
    [InlineData("WalletGrain")]
    public void The_page_shows_the_code_that_is_tested(string file)
    {
        var code = File.ReadAllText($"{Programs.Repository}/test/RigApplication/Retries/{file}.cs");

        // The page's grains use the default provider, and the tests' silos name theirs.
        code = code.Replace(", \"raft\")]", ")]", StringComparison.Ordinal);
        Assert.Contains(
            code[code.IndexOf("public", StringComparison.Ordinal)..],
            File.ReadAllText($"{Programs.Repository}/docs/guarantees.md"),
            StringComparison.Ordinal
        );
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task While_silos_are_killed_no_call_finally_fails_and_none_counts_twice()
    {
        await using var rig = new SiloRig(output.WriteLine);
        rig.Settings[BurstScenes.StreamsSetting] = "Raft";
        rig.Settings["Orleans:GrainStorage:raft:Groups"] = "3";
        await rig.StartAsync(1, 2, 3);
        await rig.ConnectAsync();
        var (expected, attempts) = (new int[Wallets], 0);

        var calls = await Arrivals.AtRateAsync(20, CallAsync, async arrivals =>
        {
            foreach (var silo in rig.Voters)
            {
                var before = arrivals.Succeeded;
                await Until.TrueAsync(() => arrivals.Succeeded > before + 60);
                await rig[silo].ExpectAsync("weak-groups", "0");
                await rig.KillAsync(silo);
                await rig.StartAsync(silo);
            }
        });

        output.WriteLine($"{calls}, in {attempts} attempts");
        Assert.True(calls.Succeeded == calls.Arrived && attempts > calls.Arrived, $"{calls}");
        await Until.AsyncTrue(
            () => Task.WhenAll(Enumerable.Range(0, Wallets).Select(ReadAsync)),
            found => found.SequenceEqual(expected)
        );

        Task CallAsync(int number)
        {
            var (own, payee, isDeposit) = (number % Wallets, number / 7 % Wallets, number % 3 == 0);
            Interlocked.Add(ref expected[own], isDeposit ? number : -number);
            Interlocked.Add(ref expected[payee], isDeposit ? 0 : number);
            return Calls.RetryAsync(id =>
            {
                Interlocked.Increment(ref attempts);
                return isDeposit
                    ? WalletOf(own).DepositAsync(id, number)
                    : WalletOf(own).TransferAsync(id, number, $"{payee}");
            });
        }

        async Task<int> ReadAsync(int wallet)
        {
            var cents = 0;
            await Calls.RetryAsync(async _ => cents = await WalletOf(wallet).GetCentsAsync());
            return cents;
        }

        IWalletGrain WalletOf(int number) => rig.Client.GetGrain<IWalletGrain>($"{number}");
    }
}
