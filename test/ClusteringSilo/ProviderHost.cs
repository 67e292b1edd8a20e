using System.Globalization;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Wire;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>
/// A silo whose grain storage is driven from outside: <c>provider name siloPort gatewayPort data name=host:port,…</c>.
/// A line of input is <c>ID read|write|clear KEY ETAG TEXT</c>, its answer <c>> ID OUTCOME ETAG TEXT</c> (see
/// <see cref="ProviderAnswer"/>); a dash is nothing. What comes while something else runs runs beside it. Ends with its
/// input. <c>ID whole - - -</c> is done when every group has three replicas that work and have all there is,
/// <c>ID votes - - -</c> when the silo's voter takes part, and <c>ID level - - -</c> tells the cluster's feature level.
/// <c>ID backup NAME - DIRECTORY</c> backs the cluster up. <c>ID configure N - -</c> reloads the number of groups, and
/// <c>ID splits N - -</c> tells whether there are N or more, and their splits are <c>copying</c> or <c>complete</c>.
/// Behind these may stand <c>initial=name,…</c>, where the groups' founders are not the voters, <c>groups=N</c>,
/// <c>budget=SECONDS</c> for a request, <c>settle=SECONDS</c>, and <c>reminders=N</c> for reminders in N groups, see
/// <see cref="ReminderCaller"/>. With <c>index=true</c>, <c>ID query TAG TOKEN -</c> reads <see cref="NoteQueries"/>.
/// <c>unique=true</c> makes the texts of the states named <c>name</c> unique, and <c>bank=true</c> adds
/// <see cref="TransferBank"/>.
/// <c>chains=true</c> adds <see cref="MovingChains"/>. An option that begins with <c>Orleans:</c> is a key of the
/// silo's configuration, and <c>evict=soon</c> applies <see cref="SiloHost.EvictSoon"/>.
/// </summary>
internal static class ProviderHost
{
    private const string Nothing = "-";

    public static async Task RunAsync(string[] arguments)
    {
        var silo = SiloArguments.Parse(arguments[1..]);
        var more = arguments
            .Skip(7)
            .Select(static option => option.Split('=', 2))
            .GroupBy(static pair => pair[0])
            .ToDictionary(static same => same.Key, static same => same.Last()[1]);
        var reloaded = new ConfigurationBuilder().AddInMemoryCollection().Build();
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
                ApplySettings(orleans, more);
                if (more.ContainsKey("reminders"))
                {
                    orleans.UseRaftReminderService(options => options.Groups = (int)Number("reminders", 0));
                }

                if (more.ContainsKey("index"))
                {
                    orleans.AddRaftGrainStorage("raft", options => options.Indexes.Add(NoteQueries.ByTag));
                }

                orleans
                    .AddRaft(raft =>
                    {
                        raft.InitialSilos = more.TryGetValue("initial", out var initial)
                            ? initial.Split(',')
                            : [.. silo.Voters.Keys.Order(StringComparer.Ordinal)];
                        raft.ReplacementDelay = TimeSpan.FromSeconds(1);
                        raft.RequestTimeout = TimeSpan.FromSeconds(Number("budget", raft.RequestTimeout.TotalSeconds));
                        raft.SettleTime = TimeSpan.FromSeconds(Number("settle", raft.SettleTime.TotalSeconds));
                        raft.DataDirectory = Path.Combine(silo.Data, "raft");
                        (raft.CompactionEntries, raft.CompactionTailEntries) = (200, 20);
                    })
                    .AddRaftGrainStorage("raft", options =>
                        (options.Groups, options.DeleteStateOnClear) = ((int)Number("groups", 2), true)
                    )
                    .Services.Configure<RaftGrainStorageOptions>("raft", reloaded)
                    .Configure<RaftReminderOptions>(reloaded);
            }
        );
        await host.StartAsync();
        await ServeAsync(host.Services, words => words[1] switch
            {
                "whole" => AreWholeAsync(host.Services),
                "votes" => Task.FromResult(Votes(host.Services)),
                "backup" => BackUpAsync(host.Services, words[2], words[4]),
                "level" => Task.FromResult($"done {Nothing} {Level(host.Services)}"),
                "configure" => Task.FromResult(Configure(reloaded, words[2])),
                "splits" => DescribeSplitsAsync(host.Services, int.Parse(words[2], CultureInfo.InvariantCulture)),
                "query" => NoteQueries.ReadPageAsync(host.Services, words[2], words[3] == Nothing ? null : words[3]),
                "send" or "chain" or "migrated" => MovingChains.AnswerAsync(
                    host.Services,
                    words[1],
                    words[2],
                    words[4]
                ),
                "transfer" or "balances" or "receipts" or "stall" => TransferBank.AnswerAsync(host.Services, words),
                _ => null,
            });

        double Number(string option, double otherwise) =>
            more.TryGetValue(option, out var text) ? double.Parse(text, CultureInfo.InvariantCulture) : otherwise;
    }

    /// <summary>Answers the lines of the input until it ends.</summary>
    /// <param name="services">The services of a silo that has started.</param>
    /// <param name="ask">Answers further verbs, and returns null for those of states and reminders.</param>
    public static async Task ServeAsync(IServiceProvider services, Func<string[], Task<string>?> ask)
    {
        var storage = services.GetRequiredKeyedService<IGrainStorage>("raft");
        var reminders = services.GetService<IReminderTable>();
        Print("active");
        while (await Console.In.ReadLineAsync() is { } line)
        {
            var words = line.Split(' ');
            _ = Task.Run(async () => Print($"{words[0]} {await (ask(words) ?? DoAsync(storage, reminders, words))}"));
        }
    }

    private static void ApplySettings(ISiloBuilder orleans, Dictionary<string, string> more)
    {
        ((IConfigurationBuilder)orleans.Configuration).AddInMemoryCollection(
            more.Where(static option => option.Key.StartsWith("Orleans:", StringComparison.Ordinal))!
        );
        if (more.ContainsKey("evict"))
        {
            SiloHost.EvictSoon(orleans);
        }

        if (more.ContainsKey("unique"))
        {
            var names = RaftIndex.For<Note>(GrainType.Create("note"), "name").On("by-name", static note => note.Text);
            orleans.AddRaftGrainStorage("raft", options => options.Indexes.Add(names.Unique()));
        }

        if (more.ContainsKey("bank"))
        {
            TransferBank.AddTo(orleans);
        }

        if (more.ContainsKey("chains"))
        {
            MovingChains.AddTo(orleans);
        }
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

    private static async Task<string> BackUpAsync(IServiceProvider services, string name, string directory)
    {
        try
        {
            await services.GetRequiredService<IRaftBackups>().CreateAsync(name, new RaftBackupDirectory(directory));
            return $"done {Nothing} {Nothing}";
        }
        catch (Exception exception)
        {
            await Console.Error.WriteLineAsync(exception.ToString());
            return $"failed {Nothing} {exception.GetType().Name}";
        }
    }

    private static string Configure(IConfigurationRoot configuration, string groups)
    {
        configuration["Groups"] = groups;
        configuration.Reload();
        return $"done {Nothing} {Nothing}";
    }

    private static async Task<string> DescribeSplitsAsync(IServiceProvider services, int groups)
    {
        var factory = services.GetRequiredService<LocalRaft>().Groups;
        var (states, reminders) = (factory.Find("raft")!, factory.Find("orleans-reminders")!);
        var stage =
            Math.Min(states.Count, reminders.Count) >= groups && !states.Unfinished.Concat(reminders.Unfinished).Any()
                ? "complete"
                : "waiting";
        foreach (var (split, _) in states.Count >= groups ? states.Unfinished : [])
        {
            var reading = factory
                .GetGroup("raft", split.Source)
                .ReadAsync(SplitCodec.Status, RaftReadOptions.Local, default)
                .AsTask();
            await Task.WhenAny(reading);
            if (
                reading.IsCompletedSuccessfully
                && SplitCodec.ReadAnswer(await reading).Progress.Stage is not SplitStage.Resting
            )
            {
                stage = "copying";
            }
        }

        return $"done {Nothing} {stage}";
    }

    private static string Votes(IServiceProvider services) =>
        $"{(services.GetRequiredService<ClusteringNode>().Voter is { HasLeader: true } ? "done" : "failed")} {Nothing} "
        + Nothing;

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
