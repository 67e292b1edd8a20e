using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>The bytes of indexes in logs and rows, which later releases must read.</summary>
public sealed class IndexFormatTests
{
    private const string IndexKeysHex = "0700000000000000" + "0500" + "030002AABB";

    private static readonly byte[] IndexKeys = StateIndexKeys.With(
        default,
        7,
        IndexKeyList.Of([
            [0xAA, 0xBB],
        ])
    );

    [Fact]
    public void Keys_and_terms_have_their_bytes()
    {
        Assert.Equal(IndexKeysHex, Convert.ToHexString(IndexKeys));
        Assert.Equal("5C0000000000000007", Convert.ToHexString(IndexRowKeys.DefinitionOf(7)));
        Assert.Equal(
            "5B0000000000000007" + "02AA" + "6B" + "00000001" + "0123",
            Convert.ToHexString(IndexRowKeys.EntryOf(7, [2, 0xAA], "k"u8, 0x123))
        );
    }

    [Fact]
    public void Entries_of_one_term_sort_by_their_grains_keys_whatever_bytes_those_have()
    {
        byte[][] keys =
        [
            [],
            [0],
            [0, 0],
            [0, 1],
            [0, 255],
            [1],
            [1, 0],
            [1, 0, 0],
            [255],
            [255, 0],
        ];
        var sorted = keys.Select(static key => IndexRowKeys.EntryOf(7, [2, 0], key, 4095))
            .Reverse()
            .Order(IndexKey.Order);
        Assert.Equal(
            keys,
            sorted.Select(static key => IndexRowKeys.GrainKeyOf(key.AsMemory(IndexRowKeys.HeaderSize)).ToArray())
        );
    }

    [Fact]
    public void A_record_keeps_its_terms_with_and_without_its_payload()
    {
        var record = new GrainRecord(default, default, Exists: true, 0, "p"u8.ToArray()) { IndexKeys = IndexKeys };
        Assert.Equal(
            $"0203{new string('0', 88)}0F000000{IndexKeysHex}70",
            Convert.ToHexString(RecordRow.Encode(record))
        );
        Assert.Equal(IndexKeys, RecordRow.Decode(RecordRow.Encode(record, withPayload: false)).IndexKeys.ToArray());
    }

    [Fact]
    public void A_definition_has_its_bytes_and_its_id()
    {
        var index = new StoredIndex([1], "n", 2, [3]) { Columns = new byte[] { 4 } }.Begin(
            IndexStage.Building,
            new(5, 6)
        );
        const string Hex =
            "0100020200000005000600" + "0000000000000000" + "0100000001010000006E0100000003010000000400000000";
        Assert.Equal(Hex, Convert.ToHexString(index.Encode()));
        Assert.Equal(Hex, Convert.ToHexString(StoredIndex.TryDecode(index.Encode())!.Encode()));
        Assert.Equal(
            System.IO.Hashing.XxHash64.HashToUInt64(Convert.FromHexString("0100000001010000006E0200000003")),
            index.Id
        );
    }

    [Fact]
    public void A_write_has_its_terms_as_a_part_and_is_malformed_if_they_are_cut()
    {
        var write = new GrainCommand(
            GrainCommandKind.Write,
            0,
            1,
            default,
            WritePrecondition.Absent,
            new byte[] { 9 },
            GrainCommand.ChecksumOf([]),
            default
        );
        var bytes = (write with { IndexKeys = IndexKeys }).Encode();
        Assert.Contains($"09800F00{IndexKeysHex}", Convert.ToHexString(bytes), StringComparison.Ordinal);
        Assert.True(GrainCommand.TryDecode(bytes, out var read));
        Assert.Equal(IndexKeys, read.IndexKeys.ToArray());
        for (var length = 1; length < IndexKeys.Length; length++)
        {
            Assert.False(
                GrainCommand.TryDecode((write with { IndexKeys = IndexKeys.AsMemory(0, length) }).Encode(), out _)
            );
        }
    }

    [Fact]
    public void A_builders_command_has_its_bytes()
    {
        var walk = new IndexCommand(IndexCommandKind.Walk, 7)
        {
            Range = new KeyRange("a"u8.ToArray(), default),
            States = [new("b"u8.ToArray(), default, IndexKeyList.Failed)],
        };
        Assert.Equal(
            $"5B050700000000000000000000000100000061000000000100000062{new string('0', 40)}03000000010001",
            Convert.ToHexString(walk.Encode())
        );
        Assert.Null(IndexCommand.TryDecode(walk.Encode().AsMemory(..^1)));
    }
}
