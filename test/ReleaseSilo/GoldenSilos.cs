using System.Diagnostics;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Raft;

namespace ReleaseSilo;

/// <summary>Three silos in this process that write golden data.</summary>
internal static class GoldenSilos
{
    public static async Task<List<IHost>> StartAsync(string directory, Action<ISiloBuilder>? configure = null)
    {
        var voters = LoopbackPorts
            .Take(3)
            .Index()
            .ToDictionary(static port => $"s{port.Index + 1}", static port => $"127.0.0.1:{port.Item}");
        var hosts = voters.Keys.Select(Build).ToList();
        await Task.WhenAll(hosts.Select(static host => host.StartAsync()));
        return hosts;

        IHost Build(string name)
        {
            var ports = LoopbackPorts.Take(2);
            var silo = new SiloArguments(name, ports[0], ports[1], Path.Combine(directory, name), voters);
            return Application.Build(silo, configure);
        }
    }

    /// <summary>Waits until a new cluster has the feature level of its release, which is above 5 from 0.2.0 on.</summary>
    public static Task FoundedAsync(IServiceProvider services) =>
        UntilAsync(async () =>
            int.TryParse((await Application.DoAsync(services, "level", "", null, null)).Text, out var level)
            && level > 5
        );

    /// <summary>Splits the first group of each family, in a cluster that has had no split.</summary>
    public static async Task SplitAsync(IServiceProvider services, params string[] families)
    {
        var management = services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        foreach (var (done, family) in families.Index())
        {
            await management.SplitGroupAsync(family, 0);

            // A split has one event for its beginning and one for its end.
            await UntilAsync(async () =>
                (await management.GetEventsAsync()).Count(static step => step.Kind is RaftPlanStepKind.Split)
                >= 2 * (done + 1)
            );
        }
    }

    /// <summary>Writes <c>expected.tsv</c> and kills the process, so that opening the data replays the logs.</summary>
    public static async Task EndAsync(string directory, IEnumerable<string> expected)
    {
        await File.WriteAllLinesAsync(Path.Combine(directory, "expected.tsv"), expected);
        Process.GetCurrentProcess().Kill();
    }

    /// <summary>Repeats a verb until its answer is the text.</summary>
    public static async Task UntilAsync(IServiceProvider services, string verb, string key, string text)
    {
        ProviderAnswer answer = default;
        try
        {
            await UntilAsync(async () =>
                (answer = await Application.DoAsync(services, verb, key, null, text)).Outcome == "done"
                && answer.Text == text
            );
        }
        catch (OperationCanceledException exception)
        {
            throw new TimeoutException($"'{verb} {key}' should answer {text}. The last answer: {answer}", exception);
        }
    }

    public static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(3));
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (!await condition())
        {
            await timer.WaitForNextTickAsync(limit.Token);
        }
    }
}
