using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.IO.Compression;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// Opens the patches, the purged states and the interrupted restore that a release wrote.
/// <c>test/ReleaseSilo/GoldenPatches.cs</c> describes the data.
/// </summary>
[Trait("Pace", "Light")]
public sealed class GoldenPatchTests : IAsyncLifetime
{
    private const string Release050 = "patches-0.5.0.zip";
    private const string Release060 = "patches-0.6.0.zip";

    // No purge is due, however old the data is.
    private static readonly TimeSpan Never = TimeSpan.FromDays(36_500);

    private static readonly string[] Patched = ["saved/large", "logged/large", "rebased/large"];
    private static readonly string[] Purged = ["purged/s", "purged/large"];

    private readonly TemporaryDirectory _data = new();
    private readonly LocalSilos _silos = new(1) { HasOwnClustering = true };

    // The versions of each state that the release noted, of which the last is the current one.
    private ILookup<string, ProviderAnswer> _written = null!;

    private IRaftStorageCatalog Catalog => _silos[0].GetRequiredKeyedService<IRaftStorageCatalog>("raft");

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _silos.DisposeAsync();
        _data.Dispose();
    }

    [Theory]
    [InlineData(Release050)]
    [InlineData(Release060)]
    public async Task The_patches_and_purges_of_a_release_are_read_and_continued(string file)
    {
        await ExtractAsync(file);
        await StartAsync("states", Never);
        foreach (var versions in _written)
        {
            var expected = Purged.Contains(versions.Key) ? new("done", null, null) : versions.Last();
            Assert.Equal(expected, await CallAsync("read", versions.Key));
        }

        await AssertPurgedAsync();

        // The same text again makes an almost empty patch, unless the stored state differs from its base.
        Assert.InRange(await PatchAsync("base/large", _written["base/large"].Last().Text!), 1, 100);
        foreach (var key in Patched)
        {
            Assert.InRange(await PatchAsync(key, _written[key].Last().Text!), 500, 2000);
            Assert.InRange(await PatchAsync(key, key), 1, 200);
        }

        await _silos.StopAsync(0);
        await StartAsync("states", TimeSpan.FromSeconds(1));
        await Assert.AllAsync(Patched, async key => Assert.Equal(key, (await CallAsync("read", key)).Text));
        await Until.AsyncTrue(
            () => CallAsync("read", "cleared/s"),
            static answer => answer is { Outcome: "done", ETag: null }
        );
    }

    [Theory]
    [InlineData(Release050)]
    [InlineData(Release060)]
    public async Task The_restore_that_a_release_has_begun_continues_at_its_checkpoint(string file)
    {
        await ExtractAsync(file);
        await StartAsync("restoring", Never);
        var states = _written.Count(static versions => versions.Last().Text is not null);
        Assert.InRange(await Catalog.ReadAllAsync(RaftReadOptions.Linearizable, default).CountAsync(), 1, states - 1);
        Assert.Equal("failed", (await CallAsync("read", "saved/large")).Outcome);

        var progress = new Reports();
        var sink = new RaftBackupDirectory(Path.Combine(_data.Path, "backups"));
        var restored = await _silos[0].GetRequiredService<IRaftBackups>().RestoreAsync("all", sink, null, progress);
        Assert.Contains("Passing the records that are restored already.", progress.Messages);
        Assert.Equal(states, restored.Parts.Sum(static part => part.Records));
        foreach (var versions in _written)
        {
            var read = await CallAsync("read", versions.Key);
            Assert.Equal(("done", versions.Last().Text), (read.Outcome, read.Text));
        }
    }

    private async Task AssertPurgedAsync()
    {
        // A group that has purged states of a name cannot tell whether one without a record was cleared.
        var records = Purged
            .Select(static key => key.Split('/'))
            .Select(static key => new RaftStateRecord(GrainId.Create("note", key[0]), key[1], new byte[1]));
        var import = await Catalog.ImportAsync(
            records.ToAsyncEnumerable(),
            new RaftImportOptions { Mode = RaftImportMode.KeepCleared }
        );
        Assert.Equal((0, Purged.Length), (import.Written, import.Untraced));
        foreach (var key in Purged)
        {
            var (content, cleared) = (_written[key].First(), _written[key].Last());
            Assert.Equal("conflict", (await CallAsync("write", key, content.ETag, "late")).Outcome);
            Assert.Equal("done", (await CallAsync("write", key, cleared.ETag, "again")).Outcome);
            Assert.Equal("again", (await CallAsync("read", key)).Text);
        }
    }

    // Writes a text, which must be sent as a patch. Returns the patch's size.
    private async Task<long> PatchAsync(string key, string text)
    {
        var (meters, counts) = (_silos[0].GetRequiredService<IMeterFactory>(), new Dictionary<object, long>());
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == meters && instrument.Name.Contains("large-write", StringComparison.Ordinal))
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>(
            (_, value, tags, _) =>
                counts.Add(tags.ToArray().Single(static tag => tag.Key is "form" or "as").Value!, value)
        );
        listener.Start();
        Assert.Equal("done", (await CallAsync("write", key, (await CallAsync("read", key)).ETag, text)).Outcome);
        Assert.Contains("patch", counts.Keys);
        return counts["sent"];
    }

    private Task<ProviderAnswer> CallAsync(string verb, string key, string? etag = null, string? text = null) =>
        StorageCaller.DoAsync(_silos[0].GetRequiredKeyedService<IGrainStorage>("raft"), verb, key, etag, text);

    private async Task ExtractAsync(string file)
    {
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, file), _data.Path);
        _written = (await File.ReadAllLinesAsync(Path.Combine(_data.Path, "expected.tsv")))
            .Select(static line => line.Split('\t'))
            .ToLookup(static row => row[0], static row => new ProviderAnswer("done", row[1], Repeat(row[2], row[3])));

        static string? Repeat(string text, string times) =>
            times == "0"
                ? null
                : string.Concat(Enumerable.Repeat(text, int.Parse(times, CultureInfo.InvariantCulture)));
    }

    private Task StartAsync(string cluster, TimeSpan retention)
    {
        var voter = $"127.0.0.1:{LoopbackPorts.Take(1)[0]}";
        return _silos.StartAsync([0], (orleans, _) =>
            orleans
                .Configure<ClusterOptions>(options => (options.ClusterId, options.ServiceId) = (cluster, "release"))
                .UseRaftClustering(clustering => clustering.Voters["s1"] = voter)
                .AddRaft(raft => raft.DataDirectory = Path.Combine(_data.Path, cluster))
                .AddRaftGrainStorage("raft", (RaftGrainStorageOptions options) =>
                    (options.Groups, options.ClearedStateRetention) = (2, retention)
                )
        );
    }

    // Unlike Progress<T>, it has all reports when the restore returns.
    private sealed class Reports : IProgress<RaftBackupProgress>
    {
        public ConcurrentQueue<string> Messages { get; } = new();

        public void Report(RaftBackupProgress value) => Messages.Enqueue(value.Message);
    }
}
