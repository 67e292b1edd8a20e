using Google.Protobuf;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Kind of a frame.</summary>
internal enum FrameKind
{
    /// <summary>A heartbeat of the side that dialed.</summary>
    Heartbeat = 1,

    /// <summary>Its answer.</summary>
    HeartbeatAnswer = 2,

    /// <summary>A batch of the group's channel, for the voter at the other end.</summary>
    Message = 3,

    /// <summary>The answer to the request of the same id.</summary>
    Answer = 4,

    /// <summary>A change of the table.</summary>
    Submit = 10,

    /// <summary>The table, as <see cref="ReadMode"/> says.</summary>
    Read = 11,

    /// <summary>Replace a voter.</summary>
    Replace = 14,

    /// <summary>A request between voters, beside their channel.</summary>
    Peer = 15,
}

/// <summary>One frame after the handshake.</summary>
/// <param name="Kind">Decides what the body is.</param>
/// <param name="Id">Ties an answer to its request; of the side that dialed.</param>
/// <param name="Body">As the kind says.</param>
internal readonly record struct Frame(FrameKind Kind, long Id, ReadOnlyMemory<byte> Body)
{
    public byte[] Encode() =>
        new Schema.Frame
        {
            Kind = (uint)Kind,
            Id = (ulong)Id,
            Body = UnsafeByteOperations.UnsafeWrap(Body),
        }.ToByteArray();

    /// <exception cref="WireFormatException">The bytes are no frame.</exception>
    public static Frame Decode(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Frame, Frame>(input, static read =>
            new((FrameKind)read.Kind.ToCount(), read.Id.ToNumber(), read.Body.Memory)
        );
}
