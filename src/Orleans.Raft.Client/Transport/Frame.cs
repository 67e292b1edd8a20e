using Google.Protobuf;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Kind of a frame.</summary>
internal enum FrameKind
{
    /// <summary>A heartbeat of the side that dialed.</summary>
    Heartbeat = 1,

    /// <summary>The answer to a heartbeat; its body has the addresses of the voters.</summary>
    HeartbeatAnswer = 2,

    /// <summary>A batch of the group's channel, for the voter at the other end.</summary>
    Message = 3,

    /// <summary>The answer to the request of the same id.</summary>
    Answer = 4,

    /// <summary>A change of the table.</summary>
    Submit = 10,

    /// <summary>A read of the table; the body starts with a <see cref="ReadMode"/>.</summary>
    Read = 11,

    /// <summary>Replace a voter.</summary>
    Replace = 14,

    /// <summary>A request between voters that does not go through their channel.</summary>
    Peer = 15,
}

/// <summary>One frame after the handshake.</summary>
/// <param name="Kind">Decides what the body is.</param>
/// <param name="Id">Ties an answer to its request; the side that dialed assigns it.</param>
/// <param name="Body">The payload; its format depends on the kind.</param>
internal readonly record struct Frame(FrameKind Kind, long Id, ReadOnlyMemory<byte> Body)
{
    public byte[] Encode() =>
        new Schema.Frame
        {
            Kind = (uint)Kind,
            Id = (ulong)Id,
            Body = UnsafeByteOperations.UnsafeWrap(Body),
        }.ToByteArray();

    /// <exception cref="WireFormatException">The bytes are not a frame.</exception>
    public static Frame Decode(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Frame, Frame>(input, static read =>
            new((FrameKind)read.Kind.ToCount(), read.Id.ToNumber(), read.Body.Memory)
        );
}
