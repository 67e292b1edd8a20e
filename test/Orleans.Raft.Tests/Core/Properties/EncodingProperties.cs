using CsCheck;
using Google.Protobuf;
using Orleans.Raft.Core;
using Orleans.Raft.Tests.Wire;
using Orleans.Raft.Wire;
using Xunit;
using Schema = Orleans.Raft.Wire.Schema;

namespace Orleans.Raft.Tests.Core.Properties;

/// <summary>
/// Core has its own formula for sizes and the codec of changes, since it must not know Wire. Wire and protoc's classes must
/// agree.
/// </summary>
public sealed class EncodingProperties
{
    [Fact]
    public void Core_and_wire_agree_on_the_size_of_an_entry() =>
        WireGen.Entry.Sample(entry => Assert.Equal(RaftCodec.EntrySize(entry), EntrySize.Of(entry)));

    [Fact]
    public void Core_writes_the_bytes_of_a_change_that_the_referee_writes() =>
        Gen.Select(WireGen.ConfChange, WireGen.ConfChangeV2)
            .Sample(
                (single, change) =>
                {
                    var (first, second) = (ConfChangeCodec.Encode(single), ConfChangeCodec.Encode(change));
                    Assert.Equal(first, Schema.ConfChange.Parser.ParseFrom(first).ToByteArray());
                    Assert.Equal(second, Schema.ConfChangeV2.Parser.ParseFrom(second).ToByteArray());
                }
            );

    [Fact]
    public void Core_reads_the_changes_that_it_wrote() =>
        Gen.Select(WireGen.ConfChange, WireGen.ConfChangeV2)
            .Sample(
                (single, change) =>
                {
                    Assert.True(
                        ConfChangeCodec.TryDecode(
                            new Entry(1, 1, EntryType.EntryConfChange, ConfChangeCodec.Encode(single)),
                            out var first
                        ) || single.Replica.IsLocalThread
                    );
                    Assert.True(
                        ConfChangeCodec.TryDecode(
                            new Entry(1, 1, EntryType.EntryConfChangeV2, ConfChangeCodec.Encode(change)),
                            out var second
                        ) || change.Changes.Any(operation => operation.Replica.IsLocalThread)
                    );
                    Assert.Equal(WireText.Of(single.AsV2()), WireText.Of(first));
                    Assert.Equal(WireText.Of(change), WireText.Of(second));
                }
            );

    [Fact]
    public void Any_bytes_are_a_change_or_none_and_never_an_error() =>
        Gen.Select(Gen.Byte.Array[0, 30], Gen.Int[1, 2])
            .Sample(
                (data, type) =>
                {
                    ConfChangeCodec.TryDecode(new Entry(1, 1, (EntryType)type, data), out var change);
                    Assert.NotNull(change);
                },
                iter: 100_000
            );

    [Fact]
    public void What_Core_takes_for_a_change_is_the_same_to_the_referee() =>
        Gen.Select(WireGen.ConfChangeV2, Gen.Int[0, 60], Gen.Byte)
            .Sample(
                (change, at, value) =>
                {
                    var data = ConfChangeCodec.Encode(change);
                    data[at % data.Length] = value;
                    if (ConfChangeCodec.TryDecode(new Entry(1, 1, EntryType.EntryConfChangeV2, data), out var core))
                    {
                        Assert.Equal(WireText.Of(core), TextOf(Schema.ConfChangeV2.Parser.ParseFrom(data)));
                    }
                },
                iter: 50_000
            );

    private static string TextOf(Schema.ConfChangeV2 read) =>
        WireText.Of(
            new ConfChangeV2
            {
                Transition = (ConfChangeTransition)read.Transition,
                Changes =
                [
                    .. read.Changes.Select(change => new ConfChangeSingle(
                        (ConfChangeType)change.Type,
                        new ReplicaId((long)change.NodeId)
                    )),
                ],
                Context = read.Context.Memory,
            }
        );
}
