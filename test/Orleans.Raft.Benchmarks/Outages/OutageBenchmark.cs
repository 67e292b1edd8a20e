using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Outages;

/// <summary>
/// What the loss of a silo costs a client's callers, beside Orleans with its membership and its states in a Redis that
/// never fails. Each measurement has a new cluster.
/// </summary>
internal sealed class OutageBenchmark : IBenchmark
{
    private const string Head = "| Row | Event | Victim | Orleans.Raft | Orleans on Redis |";
    private const string Follower = "follower";
    private const string Leader = "leader";
    private const string Sooner = "Orleans:Clustering:EvictAfter=00:00:06";

    private static readonly Row[] All =
    [
        new("silent", "A machine falls silent", static scenes => scenes.SilenceAsync()),
        new("silent-6s", "The same with `EvictAfter` at 6 s", static scenes => scenes.SilenceAsync(), Sooner),
        new("crash", "A process crashes", static scenes => scenes.CrashAsync()),
        new("power-cut", "All crash, and two return", static scenes => scenes.CutPowerAsync()),
        new("restart", "A rolling restart, with slow calls", static scenes => scenes.RestartAsync()) { HitsAll = true },
        new("pause", "One silo pauses for 4 s", static scenes => scenes.PauseOneAsync()),
        new("pause-all", "All pause for 30 s", static scenes => scenes.PauseAllAsync()) { HitsAll = true },
        new("overload", "Threefold overload for 20 s", static scenes => scenes.OverloadAsync()) { HitsAll = true },
    ];

    public string Name => "outages";

    public string Description =>
        "what a lost silo costs callers, beside Redis [--only ROW,...] [--victim follower|leader|s1|s2|s3] [--no-redis] "
        + "[--network] [--set KEY=VALUE,...] [--log FILE]";

    public int MostRoundTrips => 0;

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var victim = arguments.Option("--victim") ?? Follower;
        if (victim is not (Follower or Leader or "s1" or "s2" or "s3"))
        {
            throw new ArgumentException($"'{victim}' is none of {Follower}, {Leader}, s1, s2, s3.");
        }

        List<string> lines = [];
        Dictionary<string, (Outage Raft, Outage? Redis)> measured = [];
        foreach (var row in arguments.Option("--only")?.Split(',').Select(Find).ToArray() ?? All)
        {
            var hasRedis =
                row.Settings is [] && (row.HitsAll || victim != Leader) && !arguments.Rest.Contains("--no-redis");
            var (raft, redis) = measured[row.Name] = (
                await MeasureAsync(row, victim, onRedis: false, arguments),
                hasRedis ? await MeasureAsync(row, victim, onRedis: true, arguments) : null
            );
            lines.Add(
                $"| {row.Name} | {row.Event} | {(row.HitsAll ? "all" : victim)} | {raft.Text} | {redis?.Text ?? "–"} |"
            );
        }

        if (
            Environment.GetCommandLineArgs().Contains("--write")
            && measured.GetValueOrDefault("silent") is ({ } usual, { } other)
            && measured.TryGetValue("silent-6s", out var sooner)
        )
        {
            OutageChart.Save(
                ("Orleans on Redis", other),
                ("Orleans.Raft", usual),
                ("Orleans.Raft, EvictAfter 6 s", sooner.Raft)
            );
        }

        return $"{Head}\n| --- | --- | --- | ---: | ---: |\n{string.Join('\n', lines)}\n\n"
            + $"Each cell is one run. {Report.Machine()}";
    }

    private static Row Find(string name) =>
        Array.Find(All, row => row.Name == name)
        ?? throw new ArgumentException($"'{name}' is none of {string.Join(", ", All.Select(static one => one.Name))}.");

    private static async Task<Outage> MeasureAsync(Row row, string victim, bool onRedis, BenchmarkArguments arguments)
    {
        await using var log = TextWriter.Synchronized(
            arguments.Option("--log") is { } file ? File.AppendText(file) : TextWriter.Null
        );
        await using var redis = onRedis ? await StartRedisAsync(arguments.DataDirectory) : null;
        await using var network =
            !onRedis && arguments.Rest.Contains("--network") ? await RigNetwork.CreateAsync(3) : null;
        await using var rig = new SiloRig(log.WriteLine, arguments.DataDirectory) { Network = network };

        // So each victim leads some of the states.
        rig.Settings["Orleans:GrainStorage:raft:Groups"] = "3";
        foreach (var setting in row.Settings.Concat(arguments.Option("--set")?.Split(',') ?? []))
        {
            rig.Settings[setting.Split('=')[0]] = setting[(setting.IndexOf('=') + 1)..];
        }

        if (redis is not null)
        {
            // A client refuses a grain storage that it does not know.
            UseRedis(rig.Settings, "Orleans:Clustering", redis);
            Array.ForEach(rig.Voters, silo => UseRedis(rig[silo].Settings, "Orleans:GrainStorage:raft", redis));
        }

        await rig.StartAsync(rig.Voters);
        await Task.WhenAll(rig.Running.Select(static silo => silo.ExpectAsync("members", "3")));
        await rig.ConnectAsync();
        var outage = await row.PlayAsync(new OutageScenes(rig, () => ChooseAsync(rig, victim)));
        Console.Error.WriteLine($"{row.Name}, {(onRedis ? "Redis" : "Raft")}: {outage.Text}");
        return outage;
    }

    private static void UseRedis(Dictionary<string, string> settings, string section, ServerProcess redis)
    {
        settings[$"{section}:ProviderType"] = "Redis";
        settings[$"{section}:ConnectionString"] = $"127.0.0.1:{redis.Port}";
    }

    private static Task<int> ChooseAsync(SiloRig rig, string victim) =>
        Until.AsyncTrue(
            async () =>
            {
                var leads = await Task.WhenAll(rig.Running.Select(static silo => silo.AskAsync("leads")));
                return victim is Leader or Follower
                    ? Array.LastIndexOf(leads, victim == Leader ? "1" : "0") + 1
                    : victim[1] - '0';
            },
            static silo => silo > 0
        );

    private static Task<ServerProcess> StartRedisAsync(string data)
    {
        var port = ServerProcess.FreePort();
        var folder = Directory.CreateDirectory(Path.Combine(data, $"redis-{port}")).FullName;
        return ServerProcess.StartAsync(
            port,
            ServerProcess.Find("redis-server")
                ?? throw new InvalidOperationException("Install redis-server, or pass --no-redis."),
            [
                "--port",
                $"{port}",
                "--bind",
                "127.0.0.1",
                "--dir",
                folder,
                "--appendonly",
                "yes",
                "--appendfsync",
                "always",
            ]
        );
    }

    private sealed record Row(
        string Name,
        string Event,
        Func<OutageScenes, Task<Outage>> PlayAsync,
        params string[] Settings
    )
    {
        public bool HitsAll { get; init; }
    }
}
