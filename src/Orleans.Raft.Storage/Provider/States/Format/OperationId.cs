using System.Globalization;
using System.IO.Hashing;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Identifies one storage operation, and is stored in the record that it writes: after an unknown outcome, the grain's
/// next write is accepted on top of its own lost write (docs/safety/states.md#unknown-outcome). Retries don't use
/// it; the group's sessions deduplicate them (docs/safety/commands.md#sessions).
/// </summary>
/// <param name="Process">A random number drawn once per process; not a name, because a name recurs after a
/// restart. A grain's write has its <see cref="Layout"/> in the lower half.</param>
/// <param name="Number">The low 44 bits count the process's operations, from 1; the rest is the
/// <see cref="Serializer"/>.</param>
internal readonly record struct OperationId(ulong Process, ulong Number)
{
    private const int CounterBits = 64 - SerializerId.Bits;

    // The lower half of a process number is the tag of a layout if it begins with this byte.
    private const uint LayoutMark = 0xa7;

    /// <summary>Bytes of <see cref="OperationIdFormat"/>.</summary>
    public const int Size = 2 * sizeof(ulong);

    /// <summary>Names an operation whose payload a serializer wrote.</summary>
    public OperationId(ulong process, ulong counter, SerializerId serializer)
        : this(process, counter | ((ulong)serializer.Value << CounterBits)) { }

    /// <summary>Which serializer wrote the operation's payload.</summary>
    public SerializerId Serializer => new((uint)(Number >> CounterBits));

    /// <summary>
    /// The tag of the layout with which the payload was written; 0 if it has none. Now and then, an operation without
    /// one seems to have a tag that no layout has.
    /// </summary>
    public uint Layout => LowerHalf >> 24 == LayoutMark ? LowerHalf : 0;

    private uint LowerHalf => unchecked((uint)Process);

    /// <summary>The tag of a layout with a hash.</summary>
    public static uint LayoutTagOf(uint hash) => (LayoutMark << 24) | (hash >> 8);

    /// <summary>
    /// The same operation with a tag. What the tag replaces is added to the counter, so the id stays as unique.
    /// </summary>
    public OperationId WithLayout(uint tag) => tag == 0 ? this : new((Process >> 32 << 32) | tag, Number + LowerHalf);

    /// <summary>
    /// Names an operation that stores the content of a version in another form. It has a hash of that version, and a
    /// number that no process reaches.
    /// </summary>
    public static OperationId RewriteOf(RecordVersion version, SerializerId serializer)
    {
        var writer = new ByteWriter();
        writer.Version(version);
        return new(XxHash64.HashToUInt64(writer.Written), (1UL << CounterBits) - 1, serializer);
    }

    /// <summary>The same operation with another serializer id.</summary>
    public OperationId With(SerializerId serializerId) =>
        new(Process, Number & ((1UL << CounterBits) - 1), serializerId);

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Process:x16}:{Number}");

    /// <summary>Reads what <see cref="ToString"/> prints.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out OperationId operation)
    {
        operation = default;
        if (
            text.Length < 18
            || text[16] != ':'
            || !ulong.TryParse(
                text[..16],
                NumberStyles.AllowHexSpecifier,
                CultureInfo.InvariantCulture,
                out var process
            )
            || !ulong.TryParse(text[17..], NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        )
        {
            return false;
        }

        operation = new OperationId(process, number);
        return true;
    }
}

/// <summary>Reads and writes an <see cref="OperationId"/>.</summary>
internal static class OperationIdFormat
{
    public static OperationId Operation(this ref ByteReader reader) => new(reader.UInt64(), reader.UInt64());

    public static void Operation(this ref ByteWriter writer, OperationId value)
    {
        writer.UInt64(value.Process);
        writer.UInt64(value.Number);
    }
}
