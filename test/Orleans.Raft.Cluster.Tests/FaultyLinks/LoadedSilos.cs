using System.Globalization;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Clustering;

namespace Orleans.Raft.Cluster.Tests.FaultyLinks;

/// <summary>
/// Three silos as processes under full write load, with a cable between each two for everything that they say to each
/// other: Orleans' calls and the membership's votes.
/// </summary>
internal sealed class LoadedSilos : IAsyncDisposable
{
    public const int Count = 3;

    private static readonly int[] All = [.. Enumerable.Range(0, Count)];

    // A garbage collector that lets little gather (16 MiB), so that the working set shows what is held.
    private static readonly Dictionary<string, string> Collector = new() { ["DOTNET_GCgen0size"] = "0x1000000" };

    private readonly TemporaryDirectory _data = new();
    private readonly Dictionary<(int One, int Other), Cable> _cables = [];
    private readonly List<CutProxy> _ends = [];
    private readonly SiloProcess[] _silos;

    public LoadedSilos()
    {
        var ports = SiloSet.FreePorts(3 * Count);
        foreach (var silo in All)
        {
            foreach (var other in All.Where(other => other < silo))
            {
                _cables[(silo, other)] = _cables[(other, silo)] = new Cable();
            }
        }

        _silos =
        [
            .. All.Select(silo =>
            {
                var known = Open(
                    new CutProxy(ports[3 * silo], cableOf: name =>
                        _cables[(silo, All.Single(other => Name(other) == name))]
                    )
                );
                var voters = All.ToDictionary(Name, voter =>
                    voter == silo
                        ? $"127.0.0.1:{ports[(3 * silo) + 2]}"
                        : Open(new CutProxy(ports[(3 * voter) + 2], _cables[(silo, voter)])).Address
                );
                return new SiloProcess(
                    Name(silo),
                    $"loaded {known.Port} "
                        + $"{new SiloArguments(Name(silo), ports[3 * silo], ports[(3 * silo) + 1], Path.Combine(_data.Path, Name(silo)), voters)}",
                    Collector
                );
            }),
        ];
    }

    public SiloProcess this[int silo] => _silos[silo];

    public Task StartedAsync() =>
        Task.WhenAll(_silos.Select(silo => silo.WaitForAsync(static line => line == "active")));

    /// <summary>Changes all cables of a silo.</summary>
    public void Treat(int silo, CableState state)
    {
        foreach (var other in All.Where(other => other != silo))
        {
            _cables[(silo, other)].Become(state);
        }
    }

    /// <summary>What each silo says next of its load: states written, and writes that failed.</summary>
    public Task<(long Written, long Failed)[]> LoadAsync() =>
        Task.WhenAll(
            _silos.Select(async silo =>
            {
                silo.ForgetLines();
                var words = (
                    await silo.WaitForAsync(static line => line.StartsWith("written ", StringComparison.Ordinal))
                ).Split(' ');
                return (
                    long.Parse(words[1], CultureInfo.InvariantCulture),
                    long.Parse(words[3], CultureInfo.InvariantCulture)
                );
            })
        );

    public async ValueTask DisposeAsync()
    {
        foreach (var silo in _silos)
        {
            await silo.DisposeAsync();
        }

        foreach (var end in _ends)
        {
            await end.DisposeAsync();
        }

        _data.Dispose();
    }

    private static string Name(int silo) => $"s{silo + 1}";

    private CutProxy Open(CutProxy end)
    {
        _ends.Add(end);
        return end;
    }
}
