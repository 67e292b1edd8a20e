using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>The batches of a restore go into the database as table files (docs/safety/disk.md#table-files).</summary>
public sealed class BulkBatchTests(ITestOutputHelper output) : IAsyncLifetime, IDisposable
{
    private const long Generation = 2;
    private const byte Low = 0;
    private const byte States = 1;
    private const byte Entries = 9;
    private const int RunRows = 150;

    private static readonly byte[] Large = new byte[8 << 10];

    private readonly TemporaryDirectory _directory = new();
    private readonly Guid _id = Guid.NewGuid();
    private readonly SortedDictionary<byte[], byte[]> _model = new(KeyComparer.Instance);
    private RocksStateStore _store = null!;
    private long _applied;

    private string Folder => Path.Combine(_directory.Path, "state");

    public Task InitializeAsync() => Task.FromResult(_store = Open(Folder));

    public async Task DisposeAsync() => await _store.DisposeAsync();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Ascending_runs_go_straight_into_the_last_level()
    {
        await WriteAsync(isBulk: false, (KeyOf(Low, 0), [1]), (KeyOf(Entries, 0), [1]));
        for (var run = 0; run < 3; run++)
        {
            await WriteAsync(isBulk: true, [.. Run(run), (KeyOf(Low, 1), [1]), (KeyOf(Entries, 7 - run), [1])]);
        }

        var runs = _store.Database().ListFiles().Where(static file => file.Entries == RunRows);
        Assert.Equal([6, 6, 6], runs.Select(static file => file.Level));
        Assert.Empty(Directory.GetFiles(Folder, "incoming-*"));
        AssertModel(_store);
    }

    [Fact]
    public async Task After_a_crash_the_store_has_all_rows_up_to_its_applied_record()
    {
        await WriteAsync(isBulk: false, (KeyOf(Low, 0), [1]), (KeyOf(Entries, 0), [1]));

        // RocksDB itself flushes only what the files overlap, which this batch does not.
        await _store.FlushAsync(default);
        var early = new StateBatch(_store, Generation);
        early.Put(KeyOf(Entries, 5), _model[KeyOf(Entries, 5)] = [1]);
        await _store.WriteAsync(early);
        await _store.DrainAsync();
        await WriteAsync(isBulk: true, [.. Run(0), (KeyOf(Low, 0), null), (KeyOf(Entries, 1), [1])]);

        // The memtable has no log, so a copy of the files is what a crash leaves.
        var copy = Directory.CreateDirectory(Path.Combine(_directory.Path, "copy")).FullName;
        foreach (var file in new DirectoryInfo(Folder).GetFiles().Where(static one => one.Name != "LOCK"))
        {
            file.CopyTo(Path.Combine(copy, file.Name));
        }

        await using var crashed = Open(copy);
        Assert.Equal(_applied, crashed.GetApplied(Generation).Position.Index);
        AssertModel(crashed);
    }

    [Fact]
    public async Task Lookups_find_the_rows_behind_a_run()
    {
        var stored = KeyOf(States, 10 * RunRows);
        await WriteAsync(isBulk: false, (stored, [1]));
        await WriteAsync(isBulk: true, Run(0));
        Assert.Equal([1], _store.Get(Generation, stored));

        await WriteAsync(isBulk: true, [.. Run(20), (KeyOf(Entries, 0), [2])]);
        Assert.Equal([2], _store.Get(Generation, KeyOf(Entries, 0)));

        // The overlay answers for the batch that it has written last.
        var later = KeyOf(States, 30 * RunRows);
        await WriteAsync(isBulk: false, (later, [3]));
        await WriteAsync(isBulk: false, (KeyOf(Low, 0), [4]));
        Assert.Equal([3], _store.Get(Generation, later));
    }

    [Fact]
    public async Task A_scan_finds_a_run_among_deleted_rows()
    {
        await WriteAsync(isBulk: false, [.. Run(0), .. Run(1)]);
        await _store.FlushAsync(default);
        await WriteAsync(isBulk: false, [.. Run(0).Concat(Run(1)).Select(static row => (row.Key, (byte[]?)null))]);
        AssertModel(_store);
        await WriteAsync(isBulk: true, Run(1));
        AssertModel(_store);
    }

    [Fact]
    public async Task Runs_in_any_order_and_other_batches_give_the_same_rows_and_spare_open_views()
    {
        const int seed = 98;
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (var step = 0; step < 16; step++)
        {
            using var view = _store.OpenView(Generation);
            var before = _model.Keys.ToArray();
            var others = Enumerable
                .Range(0, 20)
                .Select(_ =>
                    (
                        KeyOf(random.GetItems([Low, States, Entries], 1)[0], random.Next(6 * RunRows)),
                        random.Next(3) == 0 ? null : new[] { (byte)step }
                    )
                );
            await WriteAsync(isBulk: random.Next(4) > 0, [.. Run(random.Next(6)), .. others, ([Entries], [1])]);
            Assert.Equal(before, view.Scan(default, default).Select(static row => row.Key));
            AssertModel(_store);
        }
    }

    private static byte[] KeyOf(byte kind, int number) => [16, kind, (byte)(number >> 8), (byte)number];

    private static (byte[] Key, byte[]? Value)[] Run(int number) =>
        [.. Enumerable.Range(number * RunRows, RunRows).Select(static row => (KeyOf(States, row), (byte[]?)Large))];

    private RocksStateStore Open(string path) => RocksStateStore.Open(path, _id, new RaftEngineOptions());

    private async Task WriteAsync(bool isBulk, params (byte[] Key, byte[]? Value)[] rows)
    {
        var batch = new StateBatch(_store, Generation)
        {
            IsBulk = isBulk,
            Applied = new(new EntryId(1, ++_applied), ConfState.Of([new ReplicaId(1)])),
        };
        foreach (var (key, value) in rows)
        {
            if (value is null)
            {
                batch.Delete(key);
                _model.Remove(key);
            }
            else
            {
                batch.Put(key, _model[key] = value);
            }
        }

        await _store.WriteAsync(batch);
        await _store.DrainAsync();
    }

    private void AssertModel(RocksStateStore store)
    {
        using var view = store.OpenView(Generation);
        Assert.Equal(_model.Keys, view.Scan(default, default).Select(static row => row.Key));
        Assert.All(_model, row => Assert.True(row.Value.AsSpan().SequenceEqual(store.Get(Generation, row.Key))));
    }
}
