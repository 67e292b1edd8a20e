using Google.Protobuf;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>How a command ended.</summary>
internal enum TableResult
{
    /// <summary>Done.</summary>
    Done = 1,

    /// <summary>An ETag differed, an insert found the row, or an update did not find it.</summary>
    Conflict = 2,

    /// <summary>The session is unknown, or the answer forgotten: whether it was applied earlier is unknown.</summary>
    Expired = 3,

    /// <summary>The caller has read the table of another group.</summary>
    OtherGroup = 4,
}

/// <summary>Outcome of a command.</summary>
/// <param name="Result">How it ended.</param>
/// <param name="Value">The session, when one was opened.</param>
internal readonly record struct TableOutcome(TableResult Result, long Value = 0)
{
    public byte[] Encode() => new Schema.Outcome { Result = (uint)Result, Value = (ulong)Value }.ToByteArray();

    /// <exception cref="WireFormatException">The bytes are not an outcome.</exception>
    public static TableOutcome Decode(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Outcome, TableOutcome>(input, static read =>
            new((TableResult)read.Result.ToCount((int)TableResult.OtherGroup), read.Value.ToNumber())
        );
}
