using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Clustering;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>
/// A silo whose grain storage is driven from outside: <c>provider name siloPort gatewayPort data name=host:port,…</c>.
/// A line of input is <c>ID read|write|clear KEY ETAG TEXT</c>, its answer <c>> ID OUTCOME ETAG TEXT</c> (see
/// <see cref="ProviderAnswer"/>); a dash is nothing. What comes while something else runs runs beside it. Ends with its
/// input. <c>ID whole - - -</c> is done when every group has three replicas that work and have all there is,
/// <c>ID votes - - -</c> when the silo's voter takes part, and <c>ID level - - -</c> tells the cluster's feature level.
/// Behind these may stand <c>initial=name,…</c>, where the groups' founders are not the voters, <c>groups=N</c>,
/// <c>budget=SECONDS</c> for a request, and <c>reminders=N</c> for reminders in N groups, see
/// <see cref="ReminderCaller"/>.
/// </summary>
internal static class ProviderHost
{
    private const string Nothing = "-";

    public static async Task RunAsync(string[] arguments)
    {
        var silo = SiloArguments.Parse(arguments[1..]);
        var more = arguments
            .Skip(7)
            .Select(static option => option.Split('='))
            .ToDictionary(static pair => pair[0], static pair => pair[1]);
        using var host = SiloHost.Build(
            silo,
            static logging =>
                logging
                    .SetMinimumLevel(LogLevel.Warning)
                    .AddFilter("Orleans.Raft.Hosting", LogLevel.Information)
                    .AddSimpleConsole(static console =>
                        (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff ")
                    ),
            also: orleans =>
            {
                if (more.ContainsKey("reminders"))
                {
                    orleans.UseRaftReminderService(options => options.Groups = (int)Number("reminders", 0));
                }

                orleans
                    .AddRaft(raft =>
                    {
                        raft.InitialSilos = more.TryGetValue("initial", out var initial)
                            ? initial.Split(',')
                            : [.. silo.Voters.Keys.Order(StringComparer.Ordinal)];
                        raft.ReplacementDelay = TimeSpan.FromSeconds(1);
                        raft.RequestTimeout = TimeSpan.FromSeconds(Number("budget", raft.RequestTimeout.TotalSeconds));
                        raft.DataDirectory = Path.Combine(silo.Data, "raft");
                        (raft.CompactionEntries, raft.CompactionTailEntries) = (200, 20);
                    })
                    .AddRaftGrainStorage("raft", options =>
                        (options.Groups, options.DeleteStateOnClear) = ((int)Number("groups", 2), true)
                    );
            }
        );
        await host.StartAsync();
        var storage = host.Services.GetRequiredKeyedService<IGrainStorage>("raft");
        var reminders = host.Services.GetService<IReminderTable>();
        Print("active");
        while (await Console.In.ReadLineAsync() is { } line)
        {
            var words = line.Split(' ');
            _ = Task.Run(async () =>
            {
                var answer = await (
                    words[1] switch
                    {
                        "whole" => AreWholeAsync(host.Services),
                        "votes" => Task.FromResult(Votes(host.Services)),
                        "introduced" => Task.FromResult(IsIntroduced(host.Services)),
                        "level" => Task.FromResult($"done {Nothing} {Level(host.Services)}"),
                        _ => DoAsync(storage, reminders, words),
                    }
                );
                Print($"{words[0]} {answer}");
            });
        }

        double Number(string option, double otherwise) =>
            more.TryGetValue(option, out var text)
                ? double.Parse(text, System.Globalization.CultureInfo.InvariantCulture)
                : otherwise;
    }

    private static async Task<string> DoAsync(IGrainStorage storage, IReminderTable? reminders, string[] words)
    {
        var (etag, text) = (words[3] == Nothing ? null : words[3], words[4] == Nothing ? null : words[4]);
        var answer = await (
            words[1].EndsWith("-reminder", StringComparison.Ordinal)
                ? ReminderCaller.DoAsync(reminders!, words[1], words[2], etag, text)
                : StorageCaller.DoAsync(storage, words[1], words[2], etag, text)
        );
        return $"{answer.Outcome} {answer.ETag ?? Nothing} {answer.Text ?? Nothing}";
    }

    private static async Task<string> AreWholeAsync(IServiceProvider services)
    {
        try
        {
            var groups = await services
                .GetRequiredService<IGrainFactory>()
                .GetGrain<IRaftManagementGrain>(0)
                .GetGroupsAsync();
            var areWhole = groups.All(static group =>
                group.IsWhole && group.Replicas.Length == 3 && group.Replicas.All(static replica => replica.Lag == 0)
            );
            return $"{(areWhole ? "done" : "failed")} {Nothing} {Nothing}";
        }
        catch (Exception exception)
        {
            // A grain call may fail while silos come and go. The test asks again, and shows the last answer.
            return $"failed {Nothing} {exception.GetType().Name}";
        }
    }

    private static string Votes(IServiceProvider services) =>
        $"{(services.GetRequiredService<ClusteringNode>().Voter is { HasLeader: true } ? "done" : "failed")} {Nothing} "
        + Nothing;

    // True once the cluster has accepted this start, of the silo's store and of its voter's.
    private static string IsIntroduced(IServiceProvider services) =>
        services.GetRequiredService<RaftHost>().Opened.Progress.IsSettled
        && services.GetRequiredService<ClusteringNode>().Voter is Voter { Announcing.IsCompleted: true }
            ? $"done {Nothing} {Nothing}"
            : $"failed {Nothing} {Nothing}";

    private static int Level(IServiceProvider services) =>
        ((IFamilyCatalog)services.GetRequiredService<IRaftGroupFactory>()).FeatureLevel;

    private static void Print(string line)
    {
        lock (typeof(ProviderHost))
        {
            Console.Out.WriteLine($"> {line}");
            Console.Out.Flush();
        }
    }
}
