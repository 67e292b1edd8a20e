using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>Views of several generations from one snapshot, read in both directions.</summary>
public sealed class JointViewTests : IDisposable
{
    private static readonly long[] Generations = [3, 1, 2];

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_view_of_the_cache_throws_for_rows_on_the_disk_instead_of_leaving_them_out()
    {
        var id = Guid.NewGuid();
        await using (var first = RocksStateStore.Open(_directory.Path, id, new RaftEngineOptions()))
        {
            var batch = new StateBatch(first, 1);
            batch.Put([5], [6]);
            await first.WriteAsync(batch);
            await first.FlushAsync(default);
        }

        await using var store = RocksStateStore.Open(_directory.Path, id, new RaftEngineOptions());
        Func<IStateView, byte>[] reads =
        [
            static view => view.Get([5])![0],
            static view => view.Scan(new byte[] { 1 }, new byte[] { 9 }).Single().Value[0],
            static view => IBackwardView.Scan(view, new byte[] { 1 }, new byte[] { 9 }).Single().Value[0],
        ];
        using var cached = store.OpenViews([1], isCachedOnly: true)[0];
        Assert.All(reads, read => Assert.Throws<RocksDbException>(() => read(cached)));

        using var whole = store.OpenViews([1], isCachedOnly: false)[0];
        Assert.All(reads, read => Assert.Equal((6, 6), (read(whole), read(cached))));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Views_show_the_stored_and_the_pending_rows_of_their_moment_in_both_directions(int seed)
    {
        var (random, model) = (new Random(seed), new MemoryStateStore());
        await using var store = RocksStateStore.Open(_directory.Path, Guid.NewGuid(), new RaftEngineOptions());
        for (var round = 0; round < 12; round++)
        {
            await ChangeAsync();
            var (views, expected) = (
                IMultiViewStore.Open(store, Generations),
                IMultiViewStore.Open(model, Generations)
            );
            await ChangeAsync();
            foreach (var (view, rows) in views.Zip(expected))
            {
                for (var scans = 0; scans < 20; scans++)
                {
                    var (from, to) =
                        scans == 0 ? ([], []) : (new[] { (byte)random.Next(20) }, new[] { (byte)random.Next(20, 41) });
                    var all = TextsOf(rows.Scan(from, to));
                    Assert.Equal(all, TextsOf(view.Scan(from, to)));
                    Assert.Equal(all, TextsOf(((IBorrowedRowsView)view).ScanBorrowed(from, to)));
                    all.Reverse();
                    Assert.Equal(all, TextsOf(IBackwardView.Scan(view, from, to)));
                    Assert.Equal(all, TextsOf(IBackwardView.Scan(rows, from, to)));
                }
            }

            Array.ForEach(views, static view => view.Dispose());
        }

        async Task ChangeAsync()
        {
            foreach (var generation in Generations)
            {
                var (batch, copy) = (new StateBatch(store, generation), new StateBatch(model, generation));
                for (var changes = random.Next(1, 15); changes > 0; changes--)
                {
                    byte[] key = [(byte)random.Next(40)];
                    byte[]? value = random.Next(3) == 0 ? null : [(byte)random.Next(256)];
                    foreach (var one in (StateBatch[])[batch, copy])
                    {
                        if (value is null)
                        {
                            one.Delete(key);
                        }
                        else
                        {
                            one.Put(key, value);
                        }
                    }
                }

                await store.WriteAsync(batch);
                await model.WriteAsync(copy);
                await (random.Next(6) == 0 ? store.FlushAsync(default) : default);
            }
        }

        static List<string> TextsOf(IEnumerable<StateRow> rows) =>
            [.. rows.Select(static row => $"{row.Key[0]}={row.Value[0]}")];
    }
}
