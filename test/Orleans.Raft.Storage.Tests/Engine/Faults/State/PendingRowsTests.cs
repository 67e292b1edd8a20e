using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>Rows in memory that is overwritten in place and used again.</summary>
public sealed class PendingRowsTests : IDisposable
{
    private const int Keys = 12;
    private const byte WrittenOnce = 0xFF;

    private static readonly int[] Lengths = [0, 1, 7, 300, RowArena.LargeValue - 1, RowArena.LargeValue, 40_000];

    private readonly MemoryStateStore _store = new();
    private readonly TemporaryDirectory _directory = new();
    private readonly RocksDb _database;

    public PendingRowsTests() =>
        _database = RocksDb.Open(new RocksOptions().Set("create_if_missing=true"), _directory.Path);

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, Effort.Of(8))];

    public void Dispose()
    {
        _database.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Reads_views_and_the_database_show_the_last_value_of_each_row(int seed)
    {
        var random = new Random(seed);
        var pending = new PendingGeneration();
        var (model, database) = (new Dictionary<byte, byte[]>(), new Dictionary<byte, byte[]>());
        var given = new List<(byte[] Array, byte[] Expected)>();
        var views = new List<(PendingView View, StateRow[] Stored, StateRow[] Expected)>();
        for (var round = 0; round < 60; round++)
        {
            Change(atLeast: 1);
            var taken = pending.TryTake()!;
            Change(atLeast: 0);
            Store(taken, database);
            pending.OnWritten();
            Check();
        }

        Assert.All(given, static value => Assert.True(value.Array.AsSpan().SequenceEqual(value.Expected)));

        void Change(int atLeast)
        {
            for (var batches = random.Next(atLeast, 5); batches > 0; batches--)
            {
                if (random.Next(40) == 0)
                {
                    pending.Delete();
                    model.Clear();
                }

                pending.Add(RandomBatch(random, model));
                Check();
            }
        }

        void Check()
        {
            if (random.Next(4) == 0)
            {
                views.Add((Capture(pending), RowsOf(database), RowsOf(model)));
            }

            foreach (var open in views.ToArray())
            {
                CheckView(open.View, open.Stored, open.Expected, random);
                if (random.Next(4) == 0)
                {
                    open.View.Dispose();
                    views.Remove(open);
                }
            }

            for (byte key = 0; key < Keys; key++)
            {
                var found = pending.TryGet([key], mayShare: true, out var value)
                    ? value
                    : database.GetValueOrDefault(key);
                Assert.Equal(model.ContainsKey(key), found is not null);
                Assert.True(found.AsSpan().SequenceEqual(model.GetValueOrDefault(key)), $"seed {seed}, key {key}");
                if (found is not null && random.Next(20) == 0)
                {
                    given.Add((found, model[key]));
                }
            }
        }
    }

    [Fact]
    public void A_view_keeps_a_row_that_the_database_never_gets()
    {
        var pending = new PendingGeneration();
        pending.Add(Batch((WrittenOnce, [1])));
        using var before = Capture(pending);
        pending.Add(Batch((WrittenOnce, null)));
        pending.Add(Batch((WrittenOnce, null)));
        using var after = Capture(pending);

        Assert.Equal(["FF=01"], Text(before.Scan(default, default, [])));
        Assert.Empty(after.Scan(default, default, []));
        pending.TryTake()!.ForEach(static (_, _, _) => Assert.Fail("The database has nothing to change."));
    }

    [Fact]
    public void A_row_that_is_stored_once_and_deleted_before_the_write_is_left_out()
    {
        var rows = new PendingRows();
        rows.Add(Batch((WrittenOnce, [1])));
        rows.Add(Batch((WrittenOnce, null)));

        Assert.True(rows.IsEmpty);
    }

    [Fact]
    public void Rows_that_change_again_and_again_take_no_new_memory()
    {
        var pending = new PendingGeneration();
        var batch = Batch([.. Enumerable.Range(0, 200).Select(static key => ((byte)key, (byte[]?)new byte[300]))]);
        Write(rounds: 4);

        var before = GC.GetAllocatedBytesForCurrentThread();
        Write(rounds: 20);

        // One round's rows alone have 60,000 bytes.
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 10_000);

        void Write(int rounds)
        {
            for (var round = 0; round < rounds; round++)
            {
                pending.Add(batch);
                pending.Add(batch);
                pending.TryTake();
                pending.OnWritten();
            }
        }
    }

    [Fact]
    public void The_memory_of_a_burst_is_not_kept_for_the_few_rows_that_follow()
    {
        var rows = new PendingRows();
        rows.Add(Batch([.. Enumerable.Range(0, 200).Select(static key => ((byte)key, (byte[]?)new byte[3_000]))]));
        Assert.True(rows.TryClear());

        rows.Add(Batch((1, [1])));
        Assert.False(rows.TryClear());
    }

    [Fact]
    public void Scans_between_writes_do_not_copy_the_waiting_rows()
    {
        var pending = new PendingGeneration();
        var batch = new StateBatch(_store, 1);
        for (var row = 0; row < 20_000; row++)
        {
            batch.Put(BitConverter.GetBytes(row), new byte[200]);
        }

        pending.Add(batch);
        WriteAndScan(0);

        var before = GC.GetAllocatedBytesForCurrentThread();
        for (byte key = 1; key <= 50; key++)
        {
            WriteAndScan(key);
        }

        // One copy of the rows has 4,000,000 bytes, and one of only their places 160,000.
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 150_000);

        void WriteAndScan(byte key)
        {
            pending.Add(Batch((key, [key])));
            using var view = Capture(pending);
            Assert.Equal([key], view.Scan(new[] { key }, default, []).First().Value);
        }
    }

    [Fact]
    public async Task Scans_on_other_threads_see_whole_batches()
    {
        var pending = new PendingGeneration();
        var writing = Task.Run(() =>
        {
            for (var round = 0; round < 20_000; round++)
            {
                var value = BitConverter.GetBytes(round);
                pending.Add(Batch((0, value), ((byte)(1 + (round % 200)), []), (250, value)));
                if (round % 500 == 0)
                {
                    pending.TryTake();
                    pending.OnWritten();
                }
            }
        });

        await Task.WhenAll(writing, Task.Run(Scan), Task.Run(Scan));

        void Scan()
        {
            while (!writing.IsCompleted)
            {
                using var view = Capture(pending);
                StateRow[] rows = [.. view.Scan(default, default, [])];
                Assert.Equal(rows.FirstOrDefault().Value, rows.LastOrDefault().Value);
                Assert.Equal(Text(rows).Distinct().Order(StringComparer.Ordinal), Text(rows));
            }
        }
    }

    [Fact]
    public void A_view_has_the_rows_that_waited_when_it_was_opened()
    {
        var pending = new PendingGeneration();
        (Action Step, string Expected)[] steps =
        [
            (() => pending.Add(Batch((1, [1]))), "01=01"),
            (() => pending.Add(Batch((1, [2]))), "01=02"),
            (() => pending.TryTake(), "01=02"),
            (() => pending.Add(Batch((2, [3]))), "01=02 02=03"),
            (pending.OnWritten, "02=03"),
            (() => pending.Delete(), ""),
        ];

        var views = new List<PendingView>();
        foreach (var (step, _) in steps)
        {
            step();
            views.Add(Capture(pending));
        }

        Assert.Equal(
            steps.Select(static step => step.Expected),
            views.Select(static view => string.Join(' ', Text(view.Scan(default, default, []))))
        );
    }

    private PendingView Capture(PendingGeneration pending)
    {
        var view = pending.Capture(_database, out var snapshot);
        snapshot.Dispose();
        return view;
    }

    private static StateRow[] RowsOf(Dictionary<byte, byte[]> rows) =>
        [.. rows.OrderBy(static row => row.Key).Select(static row => new StateRow([row.Key], row.Value))];

    private static void CheckView(PendingView view, StateRow[] stored, StateRow[] expected, Random random)
    {
        var from = (byte)random.Next(Keys);
        var to = (byte)random.Next(from + 1, Keys + 1);
        Assert.Equal(Text(InRange(expected)), Text(view.Scan(new[] { from }, new[] { to }, InRange(stored))));
        var found = view.TryGet([from], out var value) ? value : ValueIn(stored);
        Assert.Equal(ValueIn(expected) is null, found is null);
        Assert.True(found.AsSpan().SequenceEqual(ValueIn(expected)));

        IEnumerable<StateRow> InRange(StateRow[] rows) => rows.Where(row => row.Key[0] >= from && row.Key[0] < to);

        byte[]? ValueIn(StateRow[] rows) => rows.FirstOrDefault(row => row.Key[0] == from).Value;
    }

    private static void Store(PendingRows rows, Dictionary<byte, byte[]> database)
    {
        if (rows.HidesStored)
        {
            database.Clear();
        }

        rows.ForEach(
            (key, value, isDeleted) =>
            {
                database.Remove(key[0]);
                if (!isDeleted)
                {
                    database.Add(key[0], value.ToArray());
                }
            }
        );
    }

    private StateBatch RandomBatch(Random random, Dictionary<byte, byte[]> model)
    {
        var batch = new StateBatch(_store, 1);
        for (var changes = random.Next(1, 5); changes > 0; changes--)
        {
            var key = (byte)random.Next(Keys);
            if (random.Next(4) == 0)
            {
                batch.Delete([key]);
                model.Remove(key);
                continue;
            }

            model[key] = new byte[Lengths[random.Next(Lengths.Length)]];
            random.NextBytes(model[key]);
            batch.Put([key], [.. model[key]]);
        }

        return batch;
    }

    private static string[] Text(IEnumerable<StateRow> rows) =>
        [.. rows.Select(static row => $"{Convert.ToHexString(row.Key)}={Convert.ToHexString(row.Value)}")];

    private StateBatch Batch(params (byte Key, byte[]? Value)[] rows)
    {
        var batch = new StateBatch(_store, 1) { WrittenOnce = WrittenOnce };
        foreach (var (key, value) in rows)
        {
            if (value is null)
            {
                batch.Delete([key]);
            }
            else
            {
                batch.Put([key], value);
            }
        }

        return batch;
    }
}
