using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>The checks of an open data directory, and what is kept of a damaged one (docs/safety/damage.md#renewal).</summary>
public sealed class ScrubTests(ITestOutputHelper output) : IAsyncLifetime, IDisposable
{
    private const int Eio = 5;
    private const int BadCrc = unchecked((int)0x80070017);

    private static readonly Func<long, Task> Unpaced = static _ => Task.CompletedTask;

    private readonly TemporaryDirectory _directory = new();
    private readonly StorageEngine _engine = new(
        new RaftEngineOptions { SegmentBytes = 64 << 10, StateWriteBufferBytes = 64 << 10 }
    );
    private readonly Random _random = new(18);
    private ILogStore _log = null!;
    private IStateStore _states = null!;
    private GroupLog _group = null!;

    private LogStoreSettings Settings => new(_directory.Path, "service", "s1");

    private IDataDirectory Files => ((IDataDirectories)_engine).At(Settings);

    public async Task InitializeAsync()
    {
        output.WriteLine("seed 18");
        await OpenAsync();
        await WriteAsync(entries: 60);
    }

    public async Task DisposeAsync()
    {
        await _states.DisposeAsync();
        await _log.DisposeAsync();
    }

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Scrubs_that_are_always_interrupted_reach_the_last_file()
    {
        var state = Path.Combine(_directory.Path, "state");
        foreach (var generation in (long[])[1000, 1001, 1002])
        {
            using var load = ((IBulkLoadStore)_states).BeginLoad(generation);
            var value = new byte[16 << 10];
            _random.NextBytes(value);
            Assert.True(
                await load.TryAddAsync(
                    [
                        .. Enumerable
                            .Range(0, 100)
                            .Select(key => ((ReadOnlyMemory<byte>)new[] { (byte)key }, (ReadOnlyMemory<byte>)value)),
                    ],
                    isLast: true
                )
            );
        }

        await _states.DisposeAsync();
        var last = Directory.GetFiles(state, "*.sst").Where(static one => new FileInfo(one).Length > 1 << 20).Max()!;
        var bytes = await File.ReadAllBytesAsync(last);
        bytes[50_000] ^= 1;
        await File.WriteAllBytesAsync(last, bytes);
        string? damage = null;
        for (var starts = 0; damage is null && starts < 1000; starts++)
        {
            var pauses = 0;
            var scrub = StateScrub.RunAsync(state, _ =>
                ++pauses > 4 ? Task.FromCanceled(new(true)) : Task.CompletedTask
            );
            damage = scrub.IsCanceled ? null : await scrub;
        }

        Assert.Contains(Path.GetFileName(last), damage);
    }

    [Fact]
    public async Task Files_that_come_and_go_under_a_scrub_are_no_damage()
    {
        var writing = Task.Run(async () =>
        {
            for (var i = 0; i < 15; i++)
            {
                await WriteAsync(entries: 30);
                var cut = new WriteBatch();
                cut.CompactTo(_group, new EntryId(1, _group.Reader.LastIndex - 5));
                await _log.WriteAsync(cut);
            }
        });
        while (!writing.IsCompleted)
        {
            Assert.Null(Files.FindMissing());
            Assert.Null(await Files.ScrubAsync(_log, Unpaced));
        }

        await writing;
    }

    [Theory]
    [InlineData("log", "0*.wal", 30)]
    [InlineData("log", "0*.wal", 520)]
    [InlineData("log", "0*.wal", 20_000)]
    [InlineData("state", "*.sst", 10)]
    [InlineData("state", "*.sst", -3)]
    public async Task A_flipped_bit_is_found_although_the_store_has_the_data_in_memory(
        string folder,
        string pattern,
        int offset
    )
    {
        Assert.Null(await Files.ScrubAsync(_log, Unpaced));
        var file = Directory.GetFiles(Path.Combine(_directory.Path, folder), pattern).Min()!;
        using (var stream = File.Open(file, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite))
        {
            stream.Seek(offset, offset < 0 ? SeekOrigin.End : SeekOrigin.Begin);
            var value = stream.ReadByte();
            stream.Position--;
            stream.WriteByte((byte)(value ^ 1));
        }

        Assert.Contains(Path.GetFileName(file), await Files.ScrubAsync(_log, Unpaced));
    }

    [Theory]
    [InlineData("1.wal")]
    [InlineData("manifest")]
    public async Task A_sector_that_the_disk_cannot_read_is_damage_in_a_scrub_and_at_a_start(string file)
    {
        var (disk, options) = (new SimulatedDisk(seed: 18), new RaftEngineOptions { SegmentBytes = 64 << 10 });
        var (scrub, code) = (
            new LogScrub(disk, new WalPaths(_directory.Path)),
            OperatingSystem.IsWindows() ? BadCrc : Eio
        );
        await using (var log = WalLogStore.Open(disk, Settings, options, TimeProvider.System))
        {
            Assert.Null(await scrub.RunAsync(log, Unpaced));
            disk.ReadFault = path => path.EndsWith(file, StringComparison.Ordinal) ? new IOException(path, code) : null;
            Assert.EndsWith(file, await scrub.RunAsync(log, Unpaced));
        }

        var failure = Assert.Throws<IOException>(() => WalLogStore.Open(disk, Settings, options, TimeProvider.System));
        Assert.True(Files.IsDamage(failure));
        Assert.False(Files.IsDamage(new IOException("Too many open files", 24)));
    }

    [Fact]
    public void A_segment_that_is_deleted_under_the_open_log_is_noticed_without_a_scrub()
    {
        var segment = Directory.GetFiles(Path.Combine(_directory.Path, "log"), "0*.wal").Min()!;
        File.Delete(segment);
        Assert.Equal($"{segment} is gone", Files.FindMissing());
    }

    [Fact]
    public async Task A_directory_that_is_set_aside_opens_as_a_new_store_and_the_evidence_stays_bounded()
    {
        Assert.Throws<IOException>(() => Files.SetAside("in use"));
        for (var i = 0; i <= DamageReportFolder.MaxStores; i++)
        {
            var former = _log.Identity.StoreId;
            await DisposeAsync();
            var kept = Files.SetAside("a reason");
            await OpenAsync();
            Assert.NotEqual(former, _log.Identity.StoreId);
            Assert.Equal(0, _group.Reader.LastIndex);
            Assert.Empty(_states.Generations);
            Assert.True(File.Exists(Path.Combine(kept, "log", "manifest")));
        }

        for (var i = 0; i <= DamageReportFolder.MaxReports; i++)
        {
            Assert.Equal("text", await File.ReadAllTextAsync(Files.SaveEvidence($"../orders/{i}", "text")));
        }

        var evidence = new DirectoryInfo(Path.Combine(_directory.Path, "damaged"));
        Assert.Equal(DamageReportFolder.MaxStores, evidence.GetDirectories().Length);
        Assert.Equal(DamageReportFolder.MaxReports, evidence.GetFiles().Length);
    }

    [Theory]
    [InlineData("state", "CURRENT", true)]
    [InlineData("state", "CURRENT", false)]
    [InlineData("log", "0*.wal", true)]
    [InlineData("log", "0*.wal", false)]
    public async Task A_renewal_that_ends_halfway_leaves_a_directory_that_the_next_start_renews(
        string folder,
        string pattern,
        bool hasIdentity
    )
    {
        await DisposeAsync();
        var (paths, time) = (new WalPaths(_directory.Path), new FakeTimeProvider());
        var files = new Storage.Engine.EngineDirectory(paths, acceptsMissingLocks: false, time);
        if (!hasIdentity)
        {
            File.Delete(paths.Identity);
        }

        // A folder is in the place to which this file is to be moved.
        var name = Path.GetFileName(Directory.GetFiles(Path.Combine(_directory.Path, folder), pattern).Min())!;
        Directory.CreateDirectory(Path.Combine(_directory.Path, "damaged", "20000101T000000.000Z-store", folder, name));
        Assert.ThrowsAny<IOException>(() => files.SetAside("a reason"));
        Assert.True(files.IsRenewing());
        Assert.True(files.IsDamage(await Assert.ThrowsAsync<CorruptionException>(OpenAsync)));

        time.Advance(TimeSpan.FromSeconds(1));
        files.SetAside("a reason");
        await OpenAsync();
        Assert.Equal(0, _group.Reader.LastIndex);
    }

    private async Task OpenAsync()
    {
        _log = await _engine.OpenAsync(Settings, CancellationToken.None);
        _states = await _engine.OpenAsync(Settings, _log, CancellationToken.None);
        _group = await _log.OpenAsync(new RaftGroupId("orders", 0), CancellationToken.None);
    }

    private async Task WriteAsync(int entries)
    {
        for (var i = 0; i < entries; i++)
        {
            var (batch, rows, bytes) = (new WriteBatch(), new StateBatch(_states, _group.Generation), new byte[4000]);
            _random.NextBytes(bytes);
            batch.Append(_group, [new Entry(1, _group.Reader.LastIndex + 1, EntryType.EntryNormal, bytes)]);
            await _log.WriteAsync(batch);
            rows.Put([(byte)i], bytes);
            await _states.WriteAsync(rows);
        }

        await _states.FlushAsync(CancellationToken.None);
    }
}
