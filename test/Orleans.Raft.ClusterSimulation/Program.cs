using System.Diagnostics;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>The command line. <c>test/simulate</c> builds and starts it.</summary>
internal sealed class Program
{
    private const string Usage = """
        bash test/simulate --seeds N [--first K]     runs N seeds, and stops at the first violation
        bash test/simulate --minutes M [--first K]   runs seeds for M minutes of processor time
        bash test/simulate --seed K [--verbose]      replays a seed with its timeline; --verbose adds each call
        bash test/simulate --scenarios               runs the fixed scenarios; with --scenario, those that contain NAME

          --scenario NAME   runs this scenario, instead of the mix that each seed chooses
          --events          adds each event and message to the timeline, to find where two replays differ
          --hashes          prints the hash of each seed
          --keep-going      continues after a violation
          --paths           prints how often each path was taken
        """;

    private static readonly string[] Numbers = ["--seeds", "--first", "--minutes", "--seed"];
    private static readonly string[] Switches =
    [
        "--verbose",
        "--events",
        "--scenarios",
        "--hashes",
        "--keep-going",
        "--paths",
    ];

    private readonly Dictionary<string, int> _given = [];
    private readonly SortedDictionary<string, long> _reached = new(StringComparer.Ordinal);
    private readonly SeedRunner _runner = new();
    private string _scenario = nameof(Scenarios.Mixed);
    private TimeSpan _simulated;
    private int _seeds;
    private int _violations;

    private static TimeSpan ProcessorTime => Environment.CpuUsage.TotalTime;

    private string Totals =>
        $"seeds={_seeds} violations={_violations} simulated={_simulated.TotalHours:f2}h processor={ProcessorTime.TotalSeconds:f0}s "
        + $"({_simulated.TotalHours / ProcessorTime.TotalMinutes:f2} simulated hours per minute)";

    public static int Main(string[] arguments)
    {
        var program = new Program();
        if (program.Read(arguments) is { } mistake)
        {
            var isAsked = arguments is ["--help" or "-h"];
            (isAsked ? Console.Out : Console.Error).WriteLine(isAsked ? Usage : $"{mistake}\n\n{Usage}");
            return isAsked ? 0 : 2;
        }

        return (program._given.TryGetValue("--seed", out var seed) ? program.Replay(seed) : program.Search()) ? 0 : 1;
    }

    private static string LineOf(int seed, World world) =>
        $"seed={seed} time={world.Now.TotalSeconds:f1}s events={world.Events} hash={world.Hash:x16}";

    // Returns the mistake in the arguments.
    private string? Read(string[] arguments)
    {
        for (var next = 0; next < arguments.Length; next++)
        {
            var (name, number) = (arguments[next], 0);
            if (name == "--scenario")
            {
                _scenario = arguments.ElementAtOrDefault(++next) ?? "";
            }
            else if (
                Numbers.Contains(name)
                    ? !int.TryParse(arguments.ElementAtOrDefault(++next), out number)
                        || number < (name is "--seed" or "--first" ? 0 : 1)
                    : !Switches.Contains(name)
            )
            {
                return Numbers.Contains(name)
                    ? $"{name} needs a positive number of up to {int.MaxValue}."
                    : $"There is no option {name}.";
            }

            _given[name] = number;
        }

        return !(
                _given.ContainsKey("--scenarios")
                    ? Scenarios.All.Keys.Any(IsChosen)
                    : Scenarios.All.ContainsKey(_scenario)
            )
                ? $"There is no scenario '{_scenario}'. These exist:\n{string.Join('\n', Scenarios.All.Keys)}"
            : _given.Keys.Count(static name => name is "--seed" or "--seeds" or "--minutes" or "--scenarios") != 1
                ? "Give one of --seed, --seeds, --minutes and --scenarios."
            : null;
    }

    private bool IsChosen(string name) =>
        !_given.ContainsKey("--scenario") || name.Contains(_scenario, StringComparison.Ordinal);

    private bool Replay(int seed)
    {
        using var timeline = new StreamWriter(Console.OpenStandardOutput());
        var world = new World(seed, timeline)
        {
            IsVerbose = _given.ContainsKey("--verbose"),
            ShowsEvents = _given.ContainsKey("--events"),
        };
        _runner.Run(world, Scenarios.All[_scenario].Run);
        timeline.WriteLine(world.Violation is null ? "No violation." : $"VIOLATION seed {seed}: {world.Violation}");
        timeline.WriteLine(LineOf(seed, world));
        return world.Violation is null;
    }

    private bool Search()
    {
        var (first, shown) = (_given.GetValueOrDefault("--first", 1), Stopwatch.StartNew());
        var runs = _given.ContainsKey("--scenarios")
            ? Scenarios
                .All.Where(one => IsChosen(one.Key))
                .SelectMany(one => SeedsFrom(first, one.Value.Seeds), static (one, seed) => (one.Key, seed))
            : SeedsFrom(first, _given.GetValueOrDefault("--seeds", int.MaxValue)).Select(seed => (_scenario, seed));
        foreach (var (scenario, seed) in runs)
        {
            if (
                !Run(scenario, seed)
                || ProcessorTime.TotalMinutes >= _given.GetValueOrDefault("--minutes", int.MaxValue)
            )
            {
                break;
            }

            if (shown.Elapsed > Seconds(30))
            {
                Console.WriteLine($"... {Totals}");
                shown.Restart();
            }
        }

        var hasAllPaths = ReportPaths();
        Console.WriteLine(Totals);
        return _violations == 0 && hasAllPaths;

        static IEnumerable<int> SeedsFrom(int first, int count) =>
            Enumerable.Range(first, (int)Math.Min(count, int.MaxValue + 1L - first));
    }

    // Whether the search goes on.
    private bool Run(string scenario, int seed)
    {
        var world = new World(seed, timeline: null);
        var canGoOn = _runner.Run(world, Scenarios.All[scenario].Run);
        var option = scenario == nameof(Scenarios.Mixed) ? "" : $" --scenario {scenario}";
        (_seeds, _simulated) = (_seeds + 1, _simulated + world.Now);
        foreach (var (path, count) in world.Reached)
        {
            _reached[path] = _reached.GetValueOrDefault(path) + count;
        }

        if (_given.ContainsKey("--hashes"))
        {
            Console.WriteLine(LineOf(seed, world) + option);
        }

        if (world.Violation is not null)
        {
            _violations++;
            Console.WriteLine(
                $"VIOLATION seed {seed}: {world.Violation}\nTo replay it: bash test/simulate --seed {seed}{option}"
            );
        }

        return canGoOn && (world.Violation is null || _given.ContainsKey("--keep-going"));
    }

    private bool ReportPaths()
    {
        var isLong =
            _seeds >= RarePaths.LongRun && _scenario == nameof(Scenarios.Mixed) && !_given.ContainsKey("--scenarios");
        var shown =
            _given.ContainsKey("--paths") ? _reached.Keys.Union(RarePaths.Required)
            : isLong ? RarePaths.Required
            : [];
        foreach (var path in shown)
        {
            Console.WriteLine(
                _reached.TryGetValue(path, out var count) ? $"{count, 13} {path}" : $"NEVER REACHED {path}"
            );
        }

        return !isLong || RarePaths.Required.All(_reached.ContainsKey);
    }
}
