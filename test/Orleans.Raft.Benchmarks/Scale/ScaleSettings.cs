using System.Globalization;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>A number of states and the bytes of each.</summary>
internal sealed record DataSize(long States, int Bytes)
{
    /// <summary>Reads <c>STATESxBYTES</c>, where the states may end with k or M. The bytes default to 1,024.</summary>
    public static DataSize Parse(string text)
    {
        var parts = text.Split('x');
        var states = parts[0].Replace("k", "e3").Replace("M", "e6");
        return new DataSize(
            (long)double.Parse(states, CultureInfo.InvariantCulture),
            parts.Length > 1 ? int.Parse(parts[1], CultureInfo.InvariantCulture) : 1024
        );
    }

    public override string ToString() => $"{States:N0} × {Bytes:N0} B";
}

/// <summary>The options that <c>scale</c> and <c>overload</c> share.</summary>
internal sealed class ScaleSettings(BenchmarkArguments arguments)
{
    public const string Usage =
        "[--keep DIR] [--processes] [--read-delay MS] [--warm-up 30] [--callers 256] [--groups 16] [--seed 1] "
        + "[--cache MIB] [--json]";

    private IReadOnlyDictionary<string, string>? _environment;

    public int Callers { get; } = (int)arguments.Number("--callers", 256);

    public int Groups { get; } = (int)arguments.Number("--groups", 16);

    public int Seed { get; } = (int)arguments.Number("--seed", 1);

    public bool HasProcessPerSilo { get; } = arguments.Rest.Contains("--processes");

    /// <summary>The milliseconds that are added to each disk read of the silos.</summary>
    public double ReadDelay { get; } = arguments.Number("--read-delay", 0);

    /// <summary>The size of each silo's cache; null for the default.</summary>
    public long? CacheBytes { get; } = arguments.Option("--cache") is { } size ? long.Parse(size) << 20 : null;

    public bool IsJson { get; } = arguments.Rest.Contains("--json");

    public TimeSpan LeastWarmUp { get; } = WarmUp.LeastOf(arguments);

    public bool IsKept { get; } = arguments.Option("--keep") is not null;

    /// <summary>The directory that has a folder for each size.</summary>
    public string Root { get; } = Path.GetFullPath(arguments.Option("--keep") ?? arguments.DataDirectory);

    /// <summary>A directory that is deleted at the end of the run.</summary>
    public string Scratch => Path.GetFullPath(arguments.DataDirectory);

    public string DirectoryOf(DataSize size) =>
        Directory.CreateDirectory(Path.Combine(Root, $"{size.States}x{size.Bytes}{(IsJson ? "-json" : "")}")).FullName;

    /// <summary>A cluster with one storage. Its silos have yet to be started.</summary>
    public async Task<SiloCluster> CreateClusterAsync(string directory, StorageSettings storage)
    {
        if (ReadDelay > 0)
        {
            _environment ??= await SlowReads.BuildAsync(Scratch, Root, ReadDelay);
        }

        return new SiloCluster(directory, HasProcessPerSilo, [storage], _environment) { CacheBytes = CacheBytes };
    }

    public override string ToString() =>
        $"There are three silos with {Groups} groups and default options, and the seed is {Seed}. "
        + SiloCluster.Describe(HasProcessPerSilo)
        + (CacheBytes is null ? "" : $" Each has a cache of {CacheBytes >> 20} MiB.")
        + (IsJson ? " The states compress like JSON." : "")
        + (ReadDelay > 0 ? $" Each disk read of a silo takes {ReadDelay} ms longer." : "");
}
