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
    public void A_checkpoint_with_too_many_open_streams_goes_back_to_the_first_that_it_omits()
    {
        var open = Enumerable.Range(1, 10_000).Select(static n => new OpenStream(StreamId.Create("s", n), n)).Reverse();
        var checkpoint = QueueCheckpoint.Decode(QueueCheckpoint.Of(20_000, open).Encode());
        Assert.InRange(checkpoint.Open.Count, 1000, 9999);
        Assert.Equal((1, checkpoint.Open.Count + 1), (checkpoint.Undelivered, checkpoint.Position));
    }
}
