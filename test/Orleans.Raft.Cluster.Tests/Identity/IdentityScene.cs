using System.Diagnostics;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Clustering;
using Orleans.Raft.Cluster.Tests.History;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Identity;

/// <summary>
/// Silos of a rig, whose directories the test takes away and puts back. Membership is kept by a process of its own,
/// so that it is never lost with them. All that was acknowledged is remembered with its ETag.
/// </summary>
internal sealed class IdentityScene : IAsyncDisposable
{
    /// <summary>What silos are started with.</summary>
    public const string Options = "initial=s1,s2,s3 budget=3";

    private const string Table = "table";

    private readonly SiloRig _rig = new();
    private readonly Dictionary<string, ProviderSilo> _silos = new(StringComparer.Ordinal);
    private readonly Dictionary<string, ProviderAnswer> _acknowledged = new(StringComparer.Ordinal);

    public IdentityScene()
    {
        var table = _rig[Table];
        table.LaunchClustering(
            $"voter {Table} {table.VoterPort} \"{table.DataDirectory}\" {Table}={table.VoterAddress}"
        );
    }

    public ProviderSilo this[string place] => _silos[place];

    /// <summary>Where a silo's groups are.</summary>
    public string DirectoryOf(string place) => Path.Combine(_rig.PathOf(place), "raft");

    /// <summary>Starts silos together.</summary>
    public Task StartAsync(params string[] names) => Task.WhenAll(names.Select(name => StartWithAsync(name, Options)));

    /// <summary>
    /// Starts a silo with options that need not be the others', at a place (address and directory) that need not be its
    /// own.
    /// </summary>
    public Task StartWithAsync(string name, string options, string? place = null)
    {
        place ??= name;
        if (!_silos.TryGetValue(place, out var silo))
        {
            var arguments = _rig.ArgumentsOf(place, voters: [Table]) with { Name = name };
            silo = _silos[place] = new ProviderSilo(_rig[place], $"provider {arguments}")
            {
                // A silo joins only once those that were killed are evicted or stale.
                Options = "evict=soon",
            };
        }

        return silo.StartAsync(options);
    }

    /// <summary>A second process of a name that runs: it ends, and says why.</summary>
    public async Task AssertRefusedAsync(string name, string place, string why)
    {
        await Assert.ThrowsAsync<InvalidOperationException>(() => StartWithAsync(name, Options, place));
        await SaysAsync(place, why);

        // Nobody has heard a word of it. If the original is slow to answer, it lives long enough to reject a batch.
        Assert.DoesNotMatch(@"Channel (?!\S+ from \S+: rejected an item, OtherLife)", _silos[place].Log);
    }

    /// <summary>SIGKILL.</summary>
    public Task KillAsync(params string[] places) => Task.WhenAll(places.Select(place => _silos[place].KillAsync()));

    /// <summary>SIGKILL, and the directory is gone.</summary>
    public async Task KillAndWipeAsync(params string[] places)
    {
        await KillAsync(places);
        Wipe(places);
    }

    /// <summary>The directories are gone.</summary>
    public void Wipe(params string[] places) =>
        Array.ForEach(places, place => Directory.Delete(DirectoryOf(place), recursive: true));

    /// <summary>Copies a directory as a person would, whether or not its silo runs.</summary>
    public async Task CopyAsync(string from, string to)
    {
        Directory.CreateDirectory(DirectoryOf(to));
        await Child.RunAsync(new ProcessStartInfo("cp", ["-a", $"{DirectoryOf(from)}/.", DirectoryOf(to)]));
    }

    /// <summary>Waits until a silo's log says something.</summary>
    public Task SaysAsync(string place, string text) =>
        Until.AsyncTrue(() => Task.FromResult(_silos[place].Log), log => log.Contains(text, StringComparison.Ordinal));

    /// <summary>Waits until every group has three replicas that have all there is.</summary>
    public Task BecomeWholeAsync(string place) =>
        Until.AsyncTrue(() => _silos[place].DoAsync("whole", "-", null, null), answer => answer.Outcome == "done");

    /// <summary>Writes states through a silo, new ones and some of the old, until each write is acknowledged.</summary>
    public Task WriteAsync(string place, string batch) =>
        Task.WhenAll(
            Enumerable
                .Range(0, 10)
                .SelectMany(i => (string[])[$"{batch}{i}", $"often{i}"])
                .Select(async key =>
                {
                    var etag = Known(key).ETag;
                    var answer = await Until.AsyncTrue(
                        async () =>
                        {
                            var answer = await _silos[place].DoAsync("write", key, etag, $"{batch}-{key}");
                            etag = answer.ETag ?? etag;
                            return answer;
                        },
                        answer => answer.Outcome == "done"
                    );
                    lock (_acknowledged)
                    {
                        _acknowledged[key] = answer;
                    }
                })
        );

    /// <summary>Every acknowledged write is there, with its ETag.</summary>
    public async Task AssertAllThereAsync(string place)
    {
        Assert.NotEmpty(_acknowledged);
        await Task.WhenAll(
            _acknowledged.Select(async state =>
            {
                var read = await Until.AsyncTrue(
                    () => _silos[place].DoAsync("read", state.Key, null, null),
                    answer => answer.Outcome == "done"
                );
                Safety.Check(() => Assert.Equal(state.Value, read));
            })
        );
    }

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    private ProviderAnswer Known(string key)
    {
        lock (_acknowledged)
        {
            return _acknowledged.GetValueOrDefault(key);
        }
    }
}
