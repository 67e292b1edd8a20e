using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>What a replica remembers of its rows, heads and decoded rows, is never older than the rows.</summary>
public sealed class RememberedRowsTests
{
    private const byte Steady = 1;
    private const byte Busy = 2;

    private readonly LateStateStore _store = new(new MemoryStateStore())
    {
        Prefixes = new RowPrefixCache(capacity: 64),
    };
    private readonly StoredReplicaState _state;
    private long _index;

    public RememberedRowsTests() => _state = new(new Cells(), _store, generation: 1, default);

    [Fact]
    public async Task A_steady_value_lasts_until_its_row_changes()
    {
        await WriteAsync(Steady, 1);
        Assert.Equal((1, false), ReadSteady());
        await WriteAsync(Busy, 9);
        Assert.Equal((1, true), ReadSteady());

        await WriteAsync(Steady, 2);

        Assert.Equal((2, false), ReadSteady());
    }

    [Fact]
    public async Task A_value_that_is_read_while_its_change_is_under_way_is_not_kept()
    {
        await WriteAsync(Steady, 1);
        _store.IsLate = true;
        var writing = WriteAsync(Steady, 2);
        Assert.Equal((1, false), ReadSteady());

        _store.LetGo();
        await writing;

        Assert.Equal((2, false), ReadSteady());
    }

    [Fact]
    public async Task A_view_from_before_a_change_neither_gives_its_value_to_later_ones_nor_takes_theirs()
    {
        await WriteAsync(Steady, 1);
        var before = _state.Ranges.BeforeView();
        await WriteAsync(Steady, 2);

        before.Keep([Steady], [Steady, 0], new byte[] { 1, 0 });
        Assert.Equal((2, false), ReadSteady());
        Assert.Equal((2, true), ReadSteady());
        Assert.Null(before.FirstFrom([Steady])!.Value.Value);
    }

    [Fact]
    public void Ranges_do_not_overlap_and_their_number_is_bounded()
    {
        var kept = _state.Ranges.BeforeView();
        kept.Keep([2], [5], "first");
        kept.Keep([1], [3], "before");
        kept.Keep([4], [6], "after");
        kept.Keep([2], [4], "within");
        Assert.Equal("first", kept.FirstFrom([])!.Value.Value);
        Assert.Null(kept.FirstFrom([3]));

        for (var range = 0; range < RangeCache.MaxRanges; range++)
        {
            byte[] from = [9, (byte)(range >> 8), (byte)range];
            kept.Keep(from, [.. from, 0], "many");
        }

        Assert.Equal("many", kept.FirstFrom([])!.Value.Value);
    }

    [Fact]
    public async Task A_snapshot_ends_all_that_was_remembered()
    {
        var (key, before) = (StateKeys.OfUser([Steady]), _state.Rows!);
        Assert.Null(_state.Prefixes!.Find(key));
        await WriteAsync(Steady, 1);
        Assert.Equal((1, false), ReadSteady());
        Assert.Equal((1, 2), _state.Prefixes.Find(key) is var (head, bytes) ? (head.Single(), bytes) : (0, 0));

        var batch = new StateBatch(_store, generation: 2);
        batch.Put(key, [2, 0]);
        await _store.WriteAsync(batch);
        _state.Load(generation: 2);

        // A query that is still reading the former rows must not leave their values behind.
        Assert.Equal((1, false), ReadSteady(before));
        Assert.Equal((2, false), ReadSteady());
        Assert.Null(_state.Prefixes.Find(key));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_full_table_has_the_latest_head_of_a_key_or_none(int seed)
    {
        var (random, table, found) = (new Random(seed), new RowPrefixCache(capacity: 16), 0);
        long[] owners = [table.NewOwner(), table.NewOwner()];
        var latest = new Dictionary<(long, string), byte[]>();
        for (var step = 0; step < 5000; step++)
        {
            var (owner, key) = (owners[random.Next(2)], random.GetItems<byte>([0, 1], random.Next(1, 5)));
            if (table.Find(owner, key) is var (head, rowBytes))
            {
                Assert.Equal(latest[(owner, Convert.ToHexString(key))], head);
                Assert.Equal(head.Length + 7, rowBytes);
                found++;
            }

            var next = random.GetItems<byte>(
                [0, 1, 2],
                random.GetItems([0, 1, 2, 3, RowPrefixCache.MaxHeadBytes + 1], 1)[0]
            );
            table.Set(owner, key, latest[(owner, Convert.ToHexString(key))] = next, next.Length + 7);
        }

        Assert.InRange(found, 500, 4000);
    }

    private async Task WriteAsync(byte row, byte value)
    {
        _state.Apply(new CommandPosition(++_index, 1, 0), new[] { row, value });
        await _state.CommitAsync(new EntryId(1, _index), AppliedState.None.ConfState);
        _state.OnVisible();
    }

    private (int Value, bool WasKept) ReadSteady(GenerationRows? rows = null) =>
        GenerationRows.AtOneMoment([rows ?? _state.Rows!], static now =>
        {
            var wasKept = true;
            var row = now[0]
                .GetDecoded([Steady], bytes =>
                {
                    wasKept = false;
                    return bytes;
                });
            return ((int)row![0], wasKept);
        });

    /// <summary>A command names a row and its value, which is the row's head.</summary>
    private sealed class Cells : IKeyedStateMachine
    {
        public bool TakesHints => true;

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            rows.Put(RowOf(command), [command.Span[1], 0]);
            return default;
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => default;

        public byte[] RowOf(ReadOnlyMemory<byte> command) => [command.Span[0]];

        public int HeadBytesOf(ReadOnlySpan<byte> key, ReadOnlyMemory<byte> row) => 1;

        public QueryScope ReachOf(ReadOnlyMemory<byte> query) => QueryScope.Row;
    }
}
