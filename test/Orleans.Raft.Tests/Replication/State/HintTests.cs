using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Writes that the leader checks for all replicas.</summary>
public sealed class HintTests
{
    private const byte Row = 7;
    private const byte Other = 8;
    private const byte Reset = 99;

    private readonly Versions[] _machines = [new(), new(), new(), new()];
    private readonly MiniCluster _cluster;
    private readonly int _leader;

    public HintTests()
    {
        _cluster = new(machine: silo => _machines[silo]);
        foreach (var silo in (int[])[1, 2, 3])
        {
            // Registers the sessions.
            Assert.True(_cluster.Finish(WriteAsync(silo, (byte)silo, 0)));
        }

        _leader = _cluster.Leader!.Value;
    }

    private int Follower => (_leader % 3) + 1;

    [Fact]
    public void Only_the_leader_reads_the_row_of_a_write_that_succeeds()
    {
        Assert.True(_cluster.Finish(WriteAsync(Follower, Row, 0)));
        Assert.True(_cluster.Finish(WriteAsync(_leader, Row, 1)));
        CatchUp();
        Assert.Equal((2, 0), (ReadsOn(_leader), ReadsOn(Follower)));

        Assert.False(_cluster.Finish(WriteAsync(_leader, Row, 1)));
        CatchUp();
        Assert.Equal(1, ReadsOn(Follower));
    }

    [Fact]
    public void A_leader_whose_data_exceeds_its_cache_reads_a_row_only_for_its_first_write()
    {
        _cluster.LateStates[_leader].Prefixes = new RowPrefixCache(capacity: 64);
        for (byte version = 0; version < 5; version++)
        {
            Assert.True(_cluster.Finish(WriteAsync(Follower, Row, version)));
        }

        CatchUp();
        Assert.Equal((1, 0), (ReadsOn(_leader), ReadsOn(Follower)));
        Assert.False(_cluster.Finish(WriteAsync(Follower, Row, 4)));
    }

    [Fact]
    public void The_head_of_a_deleted_row_gives_no_hint()
    {
        _cluster.LateStates[_leader].Prefixes = new RowPrefixCache(capacity: 64);
        Assert.True(_cluster.Finish(WriteAsync(_leader, Row, 0)));
        Assert.True(_cluster.Finish(WriteAsync(_leader, Reset, 0)));

        Assert.False(_cluster.Finish(WriteAsync(_leader, Row, 1)));
    }

    [Fact]
    public void Of_several_writes_with_one_version_only_the_first_succeeds()
    {
        // One entry with the first, and one with the other two.
        Task<bool>[] writes = [.. Enumerable.Range(0, 3).Select(_ => WriteAsync(_leader, Row, 0))];
        Task<bool>[] together = [WriteAsync(_leader, Other, 0), WriteAsync(_leader, Other, 0)];

        Assert.Equal([true, false, false, true, false], _cluster.Finish(Task.WhenAll([.. writes, .. together])));
    }

    [Fact]
    public void A_write_behind_a_command_that_changes_other_rows_is_decided_from_its_row()
    {
        Assert.True(_cluster.Finish(WriteAsync(_leader, Row, 0)));

        Task<bool>[] commands = [WriteAsync(_leader, Reset, 0), WriteAsync(_leader, Row, 1)];

        Assert.Equal([true, false], _cluster.Finish(Task.WhenAll(commands)));
    }

    [Fact]
    public void A_row_that_changes_while_another_one_is_loaded_gives_no_hint()
    {
        var disk = _cluster.LateStates[_leader];
        disk.IsCold = static _ => true;
        var first = WriteAsync(_leader, Row, 0);
        _cluster.Settle();

        // The row is read for the second write before the first one is proposed.
        disk.IsCold = static key => key[1] == Other;
        Task<bool>[] waiting = [WriteAsync(_leader, Row, 0), WriteAsync(_leader, Other, 0)];
        _cluster.Settle();
        disk.Aside.Dequeue()();
        _cluster.TickUntil(() => _machines[_leader].Written[Row] == 1);

        disk.Aside.Dequeue()();

        Assert.Equal([true, false, true], _cluster.Finish(Task.WhenAll([first, .. waiting])));
    }

    [Fact]
    public void A_write_goes_on_without_a_hint_if_its_row_does_not_come()
    {
        _cluster.LateStates[_leader].IsCold = static _ => true;

        Assert.True(_cluster.Finish(WriteAsync(Follower, Row, 0)));
        Assert.Equal(1, ReadsOn(Follower));
    }

    [Fact]
    public void A_new_leader_gives_no_hint_while_inherited_writes_are_not_applied()
    {
        _cluster.Passes = (_, to, _) => to != _leader;
        _ = WriteAsync(_leader, Row, 0);
        _cluster.Settle();

        // The other two elect a leader, and commit nothing.
        _cluster.Passes = (from, to, item) =>
            from != _leader
            && to != _leader
            && !(item.Kind == ChannelItemKind.Message && item.ReadMessage().Type == MessageType.MsgAppResp);
        int Successor() =>
            Enumerable
                .Range(1, 3)
                .FirstOrDefault(silo =>
                    silo != _leader && _cluster.Ask(silo, static node => node.Role) == RaftRole.Leader
                );
        _cluster.TickUntil(() => Successor() != 0);
        var late = WriteAsync(Successor(), Row, 0);
        _cluster.Settle();
        _cluster.Cut(_leader);

        Assert.False(_cluster.Finish(late));
    }

    [Fact]
    public void A_hint_that_arrives_with_a_command_is_removed()
    {
        _cluster.Changes = item =>
            item.Kind != ChannelItemKind.Propose
                ? item
                : item with
                {
                    Body = CommandCodec.Encode([
                        CommandCodec.Decode(item.Body).Commands.Single() with
                        {
                            Hint = RowHint.Of(null),
                        },
                    ]),
                };

        Assert.False(_cluster.Finish(WriteAsync(Follower, Row, 5)));
    }

    [Fact]
    public void A_follower_finds_wrong_hints_by_its_sample_and_uses_none_afterwards()
    {
        _machines[_leader].AcceptsAll = true;
        var results = Enumerable
            .Range(0, 2 * Platform.Current.HintsPerSample)
            .Select(_ => _cluster.Finish(WriteAsync(Follower, Row, byte.MaxValue)))
            .ToList();
        CatchUp();

        Assert.Equal(results.Count, _machines[_leader].Written[Row]);
        Assert.InRange(_machines[Follower].Written[Row], 1, Platform.Current.HintsPerSample - 1);
    }

    [Fact]
    public void A_hint_is_an_optional_field_of_the_first_format()
    {
        var entry = CommandCodec.Encode([new Command(1, 2, 2, new byte[] { 3 }) { Hint = RowHint.Of(new byte[300]) }]);

        var read = Orleans.Raft.Wire.Schema.CommandBatch.Parser.ParseFrom(entry);

        Assert.Equal((1u, 302u), (read.Format, read.Commands.Single().Hint));
        Assert.Equal(300, CommandCodec.Decode(entry).Commands.Single().Hint.RowBytes);
    }

    private async Task<bool> WriteAsync(int silo, byte row, byte expected) =>
        (await _cluster.Silos[silo].Client.ProposeAsync(new[] { row, expected }, default)).Span is [1];

    private int ReadsOn(int silo) => _cluster.LateStates[silo].Read.Count(static key => key is [StateKeys.User, Row]);

    private void CatchUp() =>
        _cluster.TickUntil(() =>
            _cluster.Ask(Follower, static node => node.Applied) == _cluster.Ask(_leader, static node => node.LastIndex)
        );

    /// <summary>A command names a row and its version, and raises that version. Reset deletes a row.</summary>
    private sealed class Versions : IKeyedStateMachine, IScanningStateMachine
    {
        public bool TakesHints => true;

        public bool AcceptsAll { get; set; }

        /// <summary>The writes that have succeeded, by row.</summary>
        public int[] Written { get; } = new int[Reset];

        public ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            if (RowOf(command) is not { } key)
            {
                rows.Delete([Row]);
                return new byte[] { 1 };
            }

            if (rows.HintFor(key).IsNone && !Holds(command, rows.Get(key)))
            {
                return new byte[] { 0 };
            }

            rows.Put(key, [(byte)++Written[key[0]], 0, 0]);
            return new byte[] { 1 };
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => default;

        public byte[]? RowOf(ReadOnlyMemory<byte> command) => KeepsToItsRow(command) ? [command.Span[0]] : null;

        public bool KeepsToItsRow(ReadOnlyMemory<byte> command) => command.Span[0] != Reset;

        public bool Accepts(ReadOnlyMemory<byte> command, byte[]? row) => AcceptsAll || Holds(command, row);

        public int HeadBytesOf(ReadOnlySpan<byte> key, ReadOnlyMemory<byte> row) => 1;

        public QueryScope ReachOf(ReadOnlyMemory<byte> query) => QueryScope.Row;

        private static bool Holds(ReadOnlyMemory<byte> command, byte[]? row) => (row?[0] ?? 0) == command.Span[1];
    }
}
