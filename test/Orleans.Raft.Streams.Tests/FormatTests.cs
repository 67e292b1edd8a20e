using Orleans.Raft.Storage.Streams;
using Xunit;

namespace Orleans.Raft.Streams.Tests;

/// <summary>What is on disk, and must never change.</summary>
public sealed class FormatTests
{
    private static readonly StreamId Stream = StreamId.Create("ab", "c");

    [Fact]
    public void A_stream_keeps_its_queue()
    {
        var queues = Enumerable.Range(0, 12).Select(static key => QueueKeys.QueueOf(StreamId.Create("orders", key), 8));
        Assert.Equal("237640557414", string.Concat(queues));
    }

    [Fact]
    public void Keys_rows_and_commands_keep_their_bytes()
    {
        var keys = QueueKeys.Of(1, 3);
        byte[][] all =
        [
            keys.Head,
            keys.Checkpoint,
            keys.Entry(3),
            keys.Index("abc"u8, 4),
            keys.Deleted("abc"u8),
            keys.DeletedOrder(5),
            new QueueEntry(DateTimeOffset.UnixEpoch, Stream, new byte[] { 6 }).Encode(),
            new QueueHead(1, 2, 3, 4, 5, 6, 7, 8).Encode(),
            new QueueCheckpoint(9, [new(Stream, 7)]).Encode(),
            new QueueCommand(QueueCommandKind.Expire, new(3, 4, true), 5, new byte[] { 6 }).For(keys).Content.ToArray(),
        ];
        Assert.Equal(
            """
            015560000001
            015560000002
            03556000000000000000000003
            055560000000036162630000000000000004
            0755600000616263
            09556000000000000000000005
            0080B5F7F57F9F0802000300000061626306
            01000000000000000200000000000000030000000000000004000000000000000500000000000000060000000000000007000000000000000800000000000000
            090000000000000007000000000000000200000061620100000063
            0300040000000000000001050000000000000006
            """.ReplaceLineEndings("\n"),
            string.Join('\n', all.Select(static bytes => Convert.ToHexString(bytes)))
        );
    }

    [Fact]
    public void The_rows_for_failing_deliveries_keep_their_bytes()
    {
        var (keys, id) = (QueueKeys.Of(1, 3), new DeliveryId(1, 2, Guid.AllBitsSet));
        var failure = new DeliveryFailure(id, Stream, GrainId.Create("t", "k"), 3)
        {
            LastPlace = 4,
            Attempts = 5,
            Rejections = 6,
            Parked = 7,
            Error = "e",
            UnreadableType = "u",
        };
        byte[][] all =
        [
            [.. keys.Failures, .. keys.DeadLetterTotals, .. keys.Held("abc"u8), .. keys.Skips(3)],
            keys.Letter(id),
            keys.LetterEntry(id),
            new LaggingStreamRow(Stream, 1, 2).Encode(),
            new SkippedEvents(null).With(id, 3),
            new DeadLetterTotals(1, 2).Encode(),
            FailureList.Encode([failure]),
            new QueueHead
            {
                HeldEntries = 1,
                HeldBytes = 2,
                HeldFrom = 3,
            }.Encode()[88..],
        ];
        Assert.Equal(failure, Assert.Single(FailureList.Decode(all[6]).Oldest));
        Assert.Equal(
            """
            0155600000100155600000110B55600000016162630D556000000000000000000003
            0F5560000000000000000000000100000002FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF
            115560000000000000000000000100000002FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF
            010000000000000002000000000000000200000061620100000063
            000000000000000100000002FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF0000000000000003
            00000000000000010000000000000002
            0100000057000000000000000000000100000002FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF02000000616201000000630100000074010000006B0300000000000000040000000500000006000000070000000000000001000000650100000075
            010000000000000002000000000000000300000000000000
            """.ReplaceLineEndings("\n"),
            string.Join('\n', all.Select(static bytes => Convert.ToHexString(bytes)))
        );
    }

    [Fact]
    public void The_rows_for_lagging_streams_keep_their_bytes()
    {
        var keys = QueueKeys.Of(1, 3);
        byte[][] all =
        [
            [.. keys.CheckpointHead, .. keys.Open("abc"u8), .. keys.OpenOrder(1, "abc"u8), .. keys.Released(2)],
            new CheckpointHead(1, 2, 3, 4, 5, 6, 7).Encode(),
            new CheckpointChange(1, 2, [new(Stream, CheckpointChange.Closed)]).Encode(),
            QueueKeys.BytesOf(CheckpointChange.RevisionAfter([])),
        ];
        Assert.Equal(
            """
            0155600000121355600000016162631555600000000000000000000161626317556000000000000000000002
            0100000000000000020000000000000003000000000000000400000000000000050000000000000006000000000000000700000000000000
            00000000000000010200000000000000FFFFFFFFFFFFFF7F0200000061620100000063
            77A36D9BA8EC74CC
            """.ReplaceLineEndings("\n"),
            string.Join('\n', all.Select(static bytes => Convert.ToHexString(bytes)))
        );
    }

    [Fact]
    public void A_checkpoint_with_too_many_open_streams_goes_back_to_the_first_that_it_omits()
    {
        var open = Enumerable
            .Range(1, 10_000)
            .Select(static n => new UndeliveredStreamPosition(StreamId.Create("s", n), n))
            .Reverse();
        var checkpoint = QueueCheckpoint.Decode(QueueCheckpoint.Of(20_000, open).Encode());
        Assert.InRange(checkpoint.Open.Count, 1000, 9999);
        Assert.Equal((1, checkpoint.Open.Count + 1), (checkpoint.Undelivered, checkpoint.Position));
    }
}
