using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>
/// Three silos on the directory of one size. The directory records how far it is filled, so that a later run can
/// continue from there.
/// </summary>
internal sealed class FilledCluster(ScaleSettings settings, DataSize size, SiloCluster silos) : IAsyncDisposable
{
    private const string Storage = "raft";
    private const int Parts = 10;
    private const int WarmUpStates = 5000;

    private readonly string _directory = Path.Combine(settings.DirectoryOf(size), Storage);
    private int _warmUps;
    private bool _isWarm;

    public SiloCluster Silos => silos;

    private string Progress => Path.Combine(_directory, "filled-tenths");

    private int FilledParts => File.Exists(Progress) ? int.Parse(File.ReadAllText(Progress)) : 0;

    public static async Task<FilledCluster> CreateAsync(ScaleSettings settings, DataSize size)
    {
        var directory = Path.Combine(settings.DirectoryOf(size), Storage);
        if (Directory.Exists(Path.Combine(directory, SiloCluster.Spare[0])))
        {
            throw new InvalidOperationException($"The cluster in {directory} has grown to five silos. Delete it.");
        }

        var storage = new StorageSettings(StorageKind.Raft, Storage, $"{settings.Groups}");
        return new FilledCluster(settings, size, await settings.CreateClusterAsync(directory, storage));
    }

    /// <summary>The bytes of the files below a directory.</summary>
    public static long SizeOf(string directory)
    {
        try
        {
            return new DirectoryInfo(directory)
                .EnumerateFiles("*", SearchOption.AllDirectories)
                .Sum(static file => file.Exists ? file.Length : 0);
        }
        catch (DirectoryNotFoundException) when (Directory.Exists(directory))
        {
            // A running store has removed a folder meanwhile.
            return SizeOf(directory);
        }
    }

    /// <summary>The bytes of all silos' files.</summary>
    public long GetDiskUse() => SizeOf(_directory);

    /// <summary>Loads with the same <paramref name="stream"/> and seed choose the same keys.</summary>
    public Order OrderOf(Operation operation, int stream) =>
        new(operation, Storage, settings.Callers, size.States, size.Bytes)
        {
            Seed = (settings.Seed * 1000) + stream,
            IsJson = settings.IsJson,
        };

    public async Task StartAsync()
    {
        _isWarm = false;
        await silos.StartAsync(SiloCluster.First);
        Console.Error.WriteLine($"{size}: silos started in process {string.Join(", ", silos.ProcessIds)}");
    }

    /// <summary>Warms the silos up, unless that has been done since their start.</summary>
    public async Task WarmUpAsync()
    {
        if (_isWarm)
        {
            return;
        }

        // An empty store is warmed up on a few states of its own, so that the first tenth is measured warm as well.
        var order =
            FilledParts == Parts
                ? OrderOf(Operation.Update, 0)
                : OrderOf(Operation.Upsert, 0) with
                {
                    FirstKey = -WarmUpStates,
                    Keys = WarmUpStates,
                };
        await WarmUp.UntilFlatAsync($"{size}", settings.LeastWarmUp, async window =>
            (await silos.MeasureAsync(order with { Seed = order.Seed + 100 + _warmUps++ }, window)).PerSecond
        );
        _isWarm = true;
    }

    /// <summary>Writes the tenths that are missing, and reports each with its number, from 1.</summary>
    public async Task FillAsync(Action<int, Measurement> report)
    {
        for (var part = FilledParts; part < Parts; part++)
        {
            await WarmUpAsync();
            var (from, to) = (size.States * part / Parts, size.States * (part + 1) / Parts);
            var order = OrderOf(Operation.Insert, 0) with { FirstKey = from, Calls = to - from };
            report(part + 1, await silos.MeasureAsync(order));
            await File.WriteAllTextAsync(Progress, $"{part + 1}");
        }
    }

    public ValueTask DisposeAsync() => silos.DisposeAsync();
}
