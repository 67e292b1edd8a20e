using Orleans.Raft.Storage.Engine;
using RocksDbSharp;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>Rows in memory that is overwritten in place and used again.</summary>
public sealed class PendingRowsTests
{
    private const int Keys = 12;
    private const byte WrittenOnce = 0xFF;

    private static readonly int[] Lengths = [0, 1, 7, 300, RowArena.LargeValue - 1, RowArena.LargeValue, 40_000];

    private readonly MemoryStateStore _store = new();

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 8)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Reads_copies_and_the_database_show_the_last_value_of_each_row(int seed)
    {
        var random = new Random(seed);
        var pending = new PendingGeneration();
        var (model, database) = (new Dictionary<byte, byte[]>(), new Dictionary<byte, byte[]>());
        var given = new List<(byte[] Array, byte[] Expected)>();
        var copies = new List<(PendingRows Copy, StateRow[] Expected)>();
        for (var round = 0; round < 60; round++)
        {
            Change(atLeast: 1);
            var taken = pending.TryTake()!;
            var copy = PendingRows.Merge(taken, null);
            copies.Add((copy, [.. taken.Scan(default, default, [])]));
            Change(atLeast: 0);
            Store(taken, database);
            pending.OnWritten();
            Check();
        }

        Assert.All(given, static value => Assert.True(value.Array.AsSpan().SequenceEqual(value.Expected)));
        Assert.All(copies, static copy =>
            Assert.Equal(Text(copy.Expected), Text(copy.Copy.Scan(default, default, [])))
        );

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
    public void A_copy_of_earlier_and_later_changes_has_the_later_ones_and_their_deletions()
    {
        var (earlier, later) = (new PendingRows(), new PendingRows());
        earlier.Add(Batch((1, [10]), (2, [20]), (3, [30]), (4, null)));
        later.Add(Batch((2, [21, 22]), (3, null), (4, [41])));

        var merged = PendingRows.Merge(earlier, later);
        later.Add(Batch((2, [0, 0])));

        StateRow[] stored = [new([3], [3]), new([5], [50])];
        Assert.Equal(["01=0A", "02=1516", "04=29", "05=32"], Text(merged.Scan(default, default, stored)));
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

    // While a replica waits for room in the store, each of its reads opens a view.
    [Fact]
    public void Views_between_two_changes_copy_the_rows_once()
    {
        using var directory = new TemporaryDirectory();
        using var database = RocksDb.Open(new DbOptions().SetCreateIfMissing(), directory.Path);
        var pending = new PendingGeneration();
        pending.Add(Batch([.. Enumerable.Range(0, 200).Select(static key => ((byte)key, (byte[]?)new byte[20_000]))]));
        Capture(pending, database);

        var before = GC.GetAllocatedBytesForCurrentThread();
        for (var views = 0; views < 20; views++)
        {
            Capture(pending, database);
        }

        // One copy has 4,000,000 bytes.
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 100_000);
    }

    [Fact]
    public void A_view_has_the_rows_that_waited_when_it_was_opened()
    {
        using var directory = new TemporaryDirectory();
        using var database = RocksDb.Open(new DbOptions().SetCreateIfMissing(), directory.Path);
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

        var views = new List<PendingRows>();
        foreach (var (step, _) in steps)
        {
            step();
            views.Add(Capture(pending, database));
        }

        Assert.Equal(
            steps.Select(static step => step.Expected),
            views.Select(static view => string.Join(' ', Text(view.Scan(default, default, []))))
        );
    }

    private static PendingRows Capture(PendingGeneration pending, RocksDb database)
    {
        var rows = pending.Capture(database, out var snapshot);
        snapshot.Dispose();
        return rows;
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
