using CsCheck;
using Google.Protobuf;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;
using Xunit;
using Schema = Orleans.Raft.Wire.Schema;

namespace Orleans.Raft.Tests.Wire;

/// <summary>The codec written by hand against the classes that protoc generates from the same schema.</summary>
public sealed class RefereeTests
{
    [Fact]
    public void An_entry_comes_back_as_it_was_and_the_referee_agrees() =>
        WireGen.Entry.Sample(entry =>
        {
            var bytes = new byte[RaftCodec.EntrySize(entry)];
            Assert.Equal(bytes.Length, RaftCodec.Write(entry, bytes));
            Assert.Equal(WireText.Of(entry), WireText.Of(RaftCodec.ReadEntry(bytes)));
            Assert.Equal(bytes, Schema.Entry.Parser.ParseFrom(bytes).ToByteArray());
        });

    [Fact]
    public void A_snapshot_comes_back_as_it_was() =>
        WireGen.Snapshot.Sample(snapshot =>
            Assert.Equal(WireText.Of(snapshot), WireText.Of(RaftCodec.ReadSnapshot(RaftCodec.Encode(snapshot))))
        );

    [Fact]
    public void A_message_comes_back_as_it_was_and_the_referee_agrees() =>
        WireGen.Message.Sample(message =>
        {
            var bytes = new byte[RaftCodec.Size(message)];
            Assert.Equal(bytes.Length, RaftCodec.Write(message, bytes));
            Assert.Equal(WireText.Of(message), WireText.Of(RaftCodec.ReadMessage(bytes)));
            Assert.Equal(bytes, Schema.Message.Parser.ParseFrom(bytes).ToByteArray());
        });

    [Fact]
    public void A_batch_comes_back_as_it_was_and_the_referee_agrees() =>
        WireGen
            .ChannelHeader.SelectMany(header =>
                WireGen.ChannelItem(header).Array[0, 4].Select(items => (header, items))
            )
            .Sample(batch =>
            {
                var bytes = ChannelCodec.Encode(batch.header, batch.items);
                var read = ChannelCodec.Read(bytes);
                Assert.Equal(batch.header, read.Header);
                Assert.Equal(batch.items.Select(Describe), read.Items.Select(Describe));
                Assert.Equal(bytes, Schema.ChannelBatch.Parser.ParseFrom(bytes).ToByteArray());
            });

    [Theory]
    [InlineData(null)]
    [InlineData(0L)]
    [InlineData(7L)]
    public void What_a_batch_says_of_its_sender_comes_back(long? registered)
    {
        var header = new ChannelHeader(
            ChannelCodec.ProtocolVersion,
            Guid.NewGuid(),
            "s1",
            Guid.NewGuid(),
            8,
            Guid.NewGuid(),
            1,
            1,
            1
        )
        {
            FromAddress = "here",
            FromProcess = Guid.NewGuid(),
            FromRegistered = registered,
        };
        Assert.Equal(header, ChannelCodec.Read(ChannelCodec.Encode(header, [])).Header);
        Assert.Equal(
            (ulong)(registered + 1 ?? 0),
            Schema.ChannelBatch.Parser.ParseFrom(ChannelCodec.Encode(header, [])).FromRegistered
        );
    }

    [Fact]
    public void Fields_with_tags_of_two_bytes_come_back_and_the_referee_agrees() =>
        Gen.Select(WireGen.ChannelHeader, WireGen.Number.Array[5])
            .Sample(
                (plain, numbers) =>
                {
                    var header = plain with
                    {
                        Receipt = new ChannelReceipt(numbers[0], numbers[1], numbers[2], numbers[3]),
                        Part = numbers[4],
                        WantsReceipt = true,
                        FromPhase = 2,
                    };
                    var bytes = ChannelCodec.Encode(header, []);
                    Assert.Equal(header, ChannelCodec.Read(bytes).Header);
                    Assert.Equal(bytes, Schema.ChannelBatch.Parser.ParseFrom(bytes).ToByteArray());
                }
            );

    [Fact]
    public void Answers_and_queries_have_the_bytes_that_the_referee_writes()
    {
        var (nonce, data) = (Guid.NewGuid(), ByteString.CopyFromUtf8("data"));
        var answer = new Schema.CommandAnswer
        {
            Sequence = 2,
            Expired = true,
            Data = data,
        };
        Assert.Equal(
            new Schema.Answers
            {
                Session = 1,
                Nonce = nonce.ToBytes(),
                Answers_ = { answer },
            }.ToByteArray(),
            ClientCodec.Encode(new CommandAnswersMessage(1, nonce, [new CommandAnswer(2, true, data.Memory)]))
        );
        Assert.Equal(
            new Schema.Query { Request = 300, Data = data }.ToByteArray(),
            ClientCodec.Encode(new QueryMessage(300, data.Memory))
        );
        Assert.Equal(
            new Schema.QueryAnswer
            {
                Request = 300,
                Kind = 2,
                Leader = 3,
                Term = 4,
                Data = data,
            }.ToByteArray(),
            ClientCodec.Encode(new QueryAnswerMessage(300, 2, new ReplicaId(3), 4, data.Memory))
        );
    }

    [Fact]
    public void Commands_come_back_as_they_were_and_the_referee_agrees() =>
        WireGen
            .Command.Array[0, 5]
            .Sample(commands =>
            {
                var bytes = CommandCodec.Encode(commands);
                var read = CommandCodec.Decode(bytes).Commands;
                Assert.Equal(commands.Select(Describe), read.Select(Describe));
                var referee = Schema.CommandBatch.Parser.ParseFrom(bytes);
                Assert.Equal(
                    commands.Select(Describe),
                    referee.Commands.Select(command =>
                        Describe(
                            new Command(
                                (long)command.Session,
                                (long)command.Sequence,
                                (long)command.LowWater,
                                command.Payload.Memory
                            )
                        )
                    )
                );
            });

    [Fact]
    public void A_part_of_a_snapshot_comes_back_as_it_was_and_the_referee_agrees() =>
        WireGen.SnapshotPart.Sample(part =>
        {
            var bytes = SnapshotCodec.Encode(part);
            Assert.Equal(Describe(part), Describe(SnapshotCodec.ReadPart(bytes)));
            Assert.Equal(bytes, Schema.SnapshotPart.Parser.ParseFrom(bytes).ToByteArray());
        });

    [Fact]
    public void What_the_referee_writes_with_absent_fields_and_packed_lists_is_read()
    {
        Assert.Equal(0, RaftCodec.ReadEntry(default).Index);
        Assert.Equal(WireText.Of(new Message()), WireText.Of(RaftCodec.ReadMessage(default)));
        var sparse = new Schema.Message
        {
            Type = Schema.MessageType.MsgApp,
            Entries = { new Schema.Entry { Index = 7 } },
        }.ToByteArray();
        Assert.Equal(7, Assert.Single(RaftCodec.ReadMessage(sparse).Entries).Index);

        // voters packed (1, 300), then one more unpacked
        var packed = new byte[] { 0x12, 9, 0x0a, 7, 0x0a, 3, 1, 0xac, 2, 0x08, 5 };
        Assert.Equal([new(1), new(300), new(5)], RaftCodec.ReadSnapshot(packed).ConfState.Voters.AsEnumerable());
    }

    [Fact]
    public void Fields_of_a_later_version_are_skipped()
    {
        byte[] later =
        [
            0x08,
            0,
            0xf8,
            0x01,
            0x05,
            0xfa,
            0x01,
            1,
            9,
            0xfd,
            0x01,
            1,
            2,
            3,
            4,
            0xf9,
            0x01,
            1,
            2,
            3,
            4,
            5,
            6,
            7,
            8,
            0x18,
            42,
        ];
        Assert.Equal(42, RaftCodec.ReadEntry(later).Index);
    }

    [Fact]
    public void Every_field_of_a_message_goes_over_the_wire() =>
        Assert.Equal(
            [
                "Commit",
                "Context",
                "Entries",
                "From",
                "Index",
                "IsCampaignTransfer",
                "LogTerm",
                "Promise",
                "Reject",
                "RejectHint",
                "Responses",
                "Snapshot",
                "Term",
                "To",
                "Type",
                "Vote",
            ],
            typeof(Message).GetProperties().Select(property => property.Name).Order()
        );

    private static string Describe(ChannelItem item) =>
        $"{item.GroupName}/{item.GroupIndex}@{item.GroupIncarnation} {item.From.Value}->{item.To.Value} "
        + $"{item.FromIncarnation} {item.ToIncarnation} "
        + WireText.Of(item.Message ?? RaftCodec.ReadMessage(item.Body));

    private static string Describe(SnapshotPart part) =>
        $"{part.Id} {part.Number} "
        + string.Concat(part.Rows.Select(row => $"{Hex(row.Key)}={Hex(row.Value)} "))
        + $"{Hex(part.Message)} {Hex(part.Hash)} {Hex(part.Piece)} {part.Rest}";

    private static string Hex(ReadOnlyMemory<byte> bytes) => Convert.ToHexString(bytes.Span);

    private static string Describe(Command command) =>
        $"{command.Session} {command.Sequence} {command.LowWater} {Convert.ToHexString(command.Payload.Span)}";
}
