using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft;
using static ReleaseSilo.GoldenSilos;

namespace ReleaseSilo;

/// <summary>
/// Writes golden data with three silos: chains, states and reminders in groups that are split midway. The chain
/// <c>held</c> has twice as many undelivered events as its queue takes, so the rest is pending in the outbox. A backup
/// of the cluster follows, and then the process kills itself. <c>expected.tsv</c> lists a verb, a key and the answer
/// for all that is stored.
/// </summary>
internal static class GoldenEvents
{
    private static readonly string[] Chains = ["a", "b", "c", "d", "e", "f"];

    public static async Task WriteAsync(string directory)
    {
        Chain.IsHolding = true;
        var services = (await StartAsync(directory))[0].Services;
        await FoundedAsync(services);
        var expected = new List<string>();

        await WriteRoundAsync(services, 1, expected);
        await SplitAsync(services, "raft", "orleans-reminders", "orleans-journals");
        await WriteRoundAsync(services, 2, expected);
        for (var number = 1; number <= 60; number++)
        {
            await UntilAsync(services, "send", "held", $"{number}");
        }

        await UntilAsync(services, "chain", "held", "60/0/60/0");
        expected.AddRange([.. Chains.Select(static key => $"chain\t{key}\t2/2/2/0"), "chain\theld\t60/60/60/0"]);
        await services
            .GetRequiredService<IRaftBackups>()
            .CreateAsync("golden", new RaftBackupDirectory(Path.Combine(directory, "backups")));
        await EndAsync(directory, expected);
    }

    private static async Task WriteRoundAsync(IServiceProvider services, int round, List<string> expected)
    {
        foreach (var chain in Chains)
        {
            await UntilAsync(services, "send", chain, $"{round}");
            await UntilAsync(services, "chain", chain, $"{round}/{round}/{round}/0");
            var (key, text) = ($"{chain}{round}", $"{(100 * round) + chain[0]}");
            await UntilAsync(services, "write", key, text);
            await UntilAsync(services, "upsert-reminder", key, text);
            expected.AddRange([$"read\t{key}\t{text}", $"read-reminder\t{key}\t{text}"]);
        }
    }
}
