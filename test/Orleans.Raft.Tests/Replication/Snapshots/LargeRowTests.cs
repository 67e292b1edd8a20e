using System.Security.Cryptography;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Snapshots with rows that are larger than a part, and travel in pieces.</summary>
public sealed class LargeRowTests
{
    private const int PartBytes = SnapshotTransfer.PartBytes;

    // Also those about which a row just fits a part, or just does not.
    private static readonly int[] Sizes =
    [
        0,
        1,
        100_000,
        .. Enumerable.Range(PartBytes - 20, 21),
        3 * PartBytes,
        1 << 20,
        0,
        5 << 20,
        7,
    ];

    [Fact]
    public void No_part_takes_more_than_a_mebibyte_and_all_rows_arrive_as_they_were()
    {
        var cluster = new MiniCluster(machine: _ => new RowsMachine(Sizes));
        var absent = SnapshotTests.CutOffAndCompact(cluster, out var leader);
        var largest = 0;
        var header = Channels.Settings(Channels.Here, "s1").Header;
        cluster.Refuses = (_, _, frame) =>
        {
            if (frame.Item.Kind == ChannelItemKind.SnapshotPart)
            {
                largest = Math.Max(largest, ChannelCodec.Encode(header, [frame.Item]).Length);
            }

            return false;
        };
        cluster.Passes = (_, _, _) => true;
        AwaitSnapshot(cluster, absent, leader);
        Assert.InRange(largest, 1, 1 << 20);
    }

    [Fact]
    public void Pieces_that_get_lost_or_come_again_are_put_together_once()
    {
        var cluster = new MiniCluster(machine: _ => new RowsMachine(Sizes));
        var absent = SnapshotTests.CutOffAndCompact(cluster, out var leader);
        var transfers = new HashSet<Guid>();
        var seen = 0;
        ChannelItem? former = null;
        cluster.Passes = (from, to, item) =>
        {
            if (item.Kind is not (ChannelItemKind.SnapshotPart or ChannelItemKind.SnapshotPartAnswer))
            {
                return true;
            }

            if (item.Kind == ChannelItemKind.SnapshotPart)
            {
                transfers.Add(SnapshotCodec.ReadPart(item.Body).Id);
                cluster.Receive(from, to, former ?? item);
                cluster.Receive(from, to, item);
                former = item;
            }

            return ++seen % 5 != 0;
        };
        AwaitSnapshot(cluster, absent, leader);
        Assert.Single(transfers);
    }

    [Fact]
    public void A_transfer_that_ends_within_a_row_leaves_nothing_of_it_and_the_next_one_brings_it()
    {
        var cluster = new MiniCluster(machine: _ => new RowsMachine(Sizes));
        var absent = SnapshotTests.CutOffAndCompact(cluster, out var leader);
        var isBrokenOff = false;
        cluster.Passes = (_, _, item) =>
        {
            // Of the largest row some pieces have arrived by then.
            isBrokenOff |=
                item.Kind == ChannelItemKind.SnapshotPart
                && SnapshotCodec.ReadPart(item.Body).Rest is > 3 << 20 and < 4 << 20;
            return !isBrokenOff;
        };
        cluster.TickUntil(() => isBrokenOff);
        var stored = RowsOf(cluster, absent);
        Assert.NotEmpty(stored);
        Assert.Subset(RowsOf(cluster, leader).ToHashSet(), stored.ToHashSet());

        // Its sender dies, and the next leader begins anew.
        cluster.Lose(leader);
        AwaitSnapshot(cluster, absent, 6 - leader - absent);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(2, 0)]
    [InlineData(5, 1)]
    public void A_part_that_does_not_go_on_with_the_row_that_has_begun_is_refused(int pieceBytes, int rest)
    {
        using var install = new SnapshotInstall(Guid.NewGuid(), generation: 1, term: 1);
        var part = new SnapshotPart(install.Id, 0, [], default, default);
        Assert.Empty(install.Take(part with { Piece = new byte[3], Rest = 5 }));
        Assert.Throws<WireFormatException>(() =>
            install.Take(part with { Number = 1, Piece = new byte[pieceBytes], Rest = rest })
        );
    }

    private static void AwaitSnapshot(MiniCluster cluster, int absent, int leader)
    {
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) >= cluster.Ask(leader, node => node.Applied));
        Assert.Equal(31, cluster.Finish(cluster.ReadAsync(absent)));
        Assert.Equal(RowsOf(cluster, leader), RowsOf(cluster, absent));
    }

    // Those of the machine below, whatever generation they are of.
    private static List<string> RowsOf(MiniCluster cluster, int silo)
    {
        var store = cluster.States[silo];
        return
        [
            .. store
                .Generations.SelectMany(generation =>
                    store.OpenView(generation).Scan(StateKeys.OfUser([RowsMachine.Prefix]), default)
                )
                .Select(row =>
                    $"{Convert.ToHexString(row.Key.AsSpan(0, 3))} of {row.Key.Length}: "
                    + $"{Convert.ToHexString(SHA256.HashData(row.Value))} of {row.Value.Length}"
                ),
        ];
    }

    // Its tenth command writes rows of these sizes, and one whose key is large.
    private sealed class RowsMachine(params int[] sizes) : IStoredStateMachine
    {
        public const byte Prefix = 2;

        private readonly StoredSumMachine _inner = new();

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            var sum = _inner.Apply(rows, position, command);
            if (SumMachine.Number(sum) == 10)
            {
                for (byte i = 0; i < sizes.Length; i++)
                {
                    var value = new byte[sizes[i]];
                    new Random(i).NextBytes(value);
                    rows.Put([Prefix, i], value);
                }

                rows.Put([Prefix, (byte)sizes.Length, .. new byte[PartBytes]], [1]);
            }

            return sum;
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => _inner.Query(rows, query);
    }
}
