using System.Text.Json;
using Orleans.Raft.Benchmarks.Network;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>The result of one phase at one size.</summary>
/// <param name="Phase">Its name in the output.</param>
/// <param name="Load">Its calls.</param>
/// <param name="Disk">The bytes of the store's files at its end.</param>
internal sealed record PhaseResult(string Phase, Measurement Load, long Disk)
{
    /// <summary>For a phase that waits for something, the seconds until then; null if it did not happen.</summary>
    public double? Seconds { get; init; }

    public DateTime At { get; init; } = DateTime.UtcNow;
}

/// <summary>
/// The results of one size. They are stored with its data, so that phases and sizes can be run one at a time and
/// still end in one table. Results of runs with other settings are stored apart.
/// </summary>
internal sealed class SizeResults
{
    public const string Reads = "Random reads";
    public const string Updates = "Random updates";
    public const string Skewed = "Skewed updates";
    public const string Steady = "Updates until each state is overwritten";
    public const string Active = "Writes of active grains";
    public const string Restart = "First reads after SIGKILL";
    public const string Away = "Updates while a silo is away";
    public const string Grow = "Updates while the cluster grows";

    private readonly string _path;
    private readonly List<PhaseResult> _results;

    public SizeResults(ScaleSettings settings, DataSize size)
    {
        var links = string.Concat(Links.RoundTrips.Select(static one => $"-rtt{one}"));
        var cache = settings.CacheBytes is { } bytes ? $"-cache{bytes}" : "";
        var name =
            $"results-{(settings.HasProcessPerSilo ? 3 : 1)}-{settings.Callers}-{settings.ReadDelay}{links}{cache}.json";
        (Size, _path) = (size, Path.Combine(settings.DirectoryOf(size), name));
        _results = File.Exists(_path) ? JsonSerializer.Deserialize<List<PhaseResult>>(File.ReadAllText(_path))! : [];
    }

    public DataSize Size { get; }

    public IReadOnlyList<PhaseResult> All => _results;

    public PhaseResult? this[string phase] => _results.Find(result => result.Phase == phase);

    public static string Tenth(int number) => $"New states, tenth {number}";

    public static string OfPostgreSql(string phase) => $"{phase}, PostgreSQL";

    /// <summary>Prints a result, and stores it in place of an earlier one.</summary>
    public void Add(PhaseResult result)
    {
        Console.Error.WriteLine($"{Size}: {result.Phase}: {result.Load}, disk {result.Disk / 1e6:N0} MB");
        if (result.Load.Tally.FirstError is { } error)
        {
            Console.Error.WriteLine($"    first error: {error}");
        }

        _results.RemoveAll(earlier => earlier.Phase == result.Phase);
        _results.Add(result);
        File.WriteAllText(_path, JsonSerializer.Serialize(_results));
    }
}
