using System.Buffers.Binary;
using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Resources;

/// <summary>Scans that go around deleted rows (docs/safety/disk.md#gaps).</summary>
public sealed class KeyGapTests : IAsyncLifetime, IDisposable
{
    private const long Generation = 7;

    private readonly TemporaryDirectory _directory = new();
    private readonly SortedSet<int> _model = [];
    private readonly RocksStateStore _store;

    public KeyGapTests() =>
        _store = RocksStateStore.Open(Path.Combine(_directory.Path, "state"), Guid.NewGuid(), new RaftEngineOptions());

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await _store.DisposeAsync();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task A_queue_costs_no_more_for_the_rows_that_have_left_it(bool isBackward, bool isOvertaken)
    {
        // The first row is stuck, and this view keeps compactions from dropping the deletions.
        await ChangeAsync(Enumerable.Range(0, 2000), []);
        using var old = _store.OpenView(Generation);
        for (var round = 0; round < 8; round++)
        {
            await ChangeAsync([], Enumerable.Range(1 + (200 * round), 200));
            using var view = _store.OpenView(Generation);
            await (isOvertaken ? ChangeAsync([1999], []) : Task.CompletedTask);
            var before = RocksCounters.SkippedDeletions;
            Assert.Equal(_model.ToList(), Scan(view, 0, 2000, isBackward));
            Assert.InRange(RocksCounters.SkippedDeletions - before, 200, isOvertaken ? 400 : 200);
        }
    }

    [Fact]
    public async Task Views_of_any_age_see_their_rows_while_gaps_are_found_and_filled()
    {
        var (random, views) = (new Random(84), new List<(IStateView View, int[] Rows)>());
        try
        {
            for (var round = 0; round < 60; round++)
            {
                var writing = ChangeAsync(
                    Enumerable.Range(0, random.Next(8)).Select(_ => random.Next(1000)),
                    Enumerable.Range(random.Next(900), random.Next(300))
                );
                views.Add((_store.OpenView(Generation), [.. _model]));
                Compare();
                await writing;
                views.Add((_store.OpenView(Generation), [.. _model]));
                Compare();
            }
        }
        finally
        {
            views.ForEach(static one => one.View.Dispose());
        }

        void Compare()
        {
            for (var scan = 0; scan < 10; scan++)
            {
                var (view, rows) = views[^random.Next(1, Math.Min(views.Count, 8) + 1)];
                var (from, to) = (random.Next(500), random.Next(500, 1200));
                Assert.Equal(rows.Where(key => key >= from && key < to), Scan(view, from, to, random.Next(2) == 0));
            }
        }
    }

    [Fact]
    public async Task A_bulk_load_fills_a_gap()
    {
        await ChangeAsync([], Enumerable.Range(0, 200));
        using var empty = _store.OpenView(Generation);
        Assert.Empty(Scan(empty, 0, 200, isBackward: false));
        using var load = _store.BeginLoad(Generation);
        Assert.True(await load.TryAddAsync([(KeyOf(5), KeyOf(5))], isLast: true));
        using var view = _store.OpenView(Generation);
        Assert.Equal([5], Scan(view, 0, 200, isBackward: false));
    }

    private static byte[] KeyOf(int number) => [(byte)(number >> 8), (byte)number];

    private static IEnumerable<int> Scan(IStateView view, int from, int to, bool isBackward) =>
        (
            isBackward
                ? ((IBackwardView)view).ScanBackward(KeyOf(from), KeyOf(to)).Reverse()
                : view.Scan(KeyOf(from), KeyOf(to))
        )
            .Select(static row => (int)BinaryPrimitives.ReadUInt16BigEndian(row.Key))
            .ToList();

    // The change is visible when this returns, and in the database when its task completes.
    private async Task ChangeAsync(IEnumerable<int> added, IEnumerable<int> deleted)
    {
        var batch = new StateBatch(_store, Generation);
        foreach (var key in deleted)
        {
            batch.Delete(KeyOf(key));
            _model.Remove(key);
        }

        foreach (var key in added)
        {
            batch.Put(KeyOf(key), [1]);
            _model.Add(key);
        }

        await _store.WriteAsync(batch);
        await _store.FlushAsync(default);
    }
}
