using System.Diagnostics;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Raft;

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
        var voters = LoopbackPorts
            .Take(3)
            .Index()
            .ToDictionary(static port => $"s{port.Index + 1}", static port => $"127.0.0.1:{port.Item}");
        var hosts = voters.Keys.Select(name => Build(name, directory, voters)).ToList();
        await Task.WhenAll(hosts.Select(static host => host.StartAsync()));
        var services = hosts[0].Services;
        await UntilAsync(services, "level", "", "8");
        var expected = new List<string>();

        await WriteRoundAsync(services, 1, expected);
        var management = services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        foreach (var (done, family) in new[] { "raft", "orleans-reminders", "orleans-journals" }.Index())
        {
            await management.SplitGroupAsync(family, 0);

            // A split has one event for its beginning and one for its end.
            await UntilAsync(async () =>
                (await management.GetEventsAsync()).Count(static step => step.Kind is RaftPlanStepKind.Split)
                >= 2 * (done + 1)
            );
        }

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
        await File.WriteAllLinesAsync(Path.Combine(directory, "expected.tsv"), expected);
        Process.GetCurrentProcess().Kill();
    }

    private static IHost Build(string name, string directory, Dictionary<string, string> voters)
    {
        var ports = LoopbackPorts.Take(2);
        return Application.Build(new SiloArguments(name, ports[0], ports[1], Path.Combine(directory, name), voters));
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

    private static Task UntilAsync(IServiceProvider services, string verb, string key, string text) =>
        UntilAsync(async () =>
            await Application.DoAsync(services, verb, key, null, text) is { Outcome: "done" } answer
            && answer.Text == text
        );

    private static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(3));
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (!await condition())
        {
            await timer.WaitForNextTickAsync(limit.Token);
        }
    }
}
