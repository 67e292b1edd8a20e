using System.Globalization;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Names one storage operation, so that a record shows which one wrote it: after an unknown outcome the same grain's
/// next write is accepted on top of its own lost predecessor (docs/safety.md#unknown-outcome). It is not for retries;
/// the group's sessions answer these (docs/safety.md#sessions).
/// </summary>
/// <param name="Process">Random number drawn when the provider was created; never a name, since a name comes back after
/// a restart.</param>
/// <param name="Number">Counter within that provider, from 1; above its 44 bits the <see cref="Serializer"/>.</param>
internal readonly record struct OperationId(ulong Process, ulong Number)
{
    private const int CounterBits = 64 - SerializerMark.Bits;

    /// <summary>Bytes of <see cref="ByteWriter.Operation"/>.</summary>
    public const int Size = 2 * sizeof(ulong);

    /// <summary>Names an operation whose payload a serializer wrote.</summary>
    public OperationId(ulong process, ulong counter, SerializerMark serializer)
        : this(process, counter | ((ulong)serializer.Value << CounterBits)) { }

    /// <summary>Which serializer wrote the operation's payload.</summary>
    public SerializerMark Serializer => new((uint)(Number >> CounterBits));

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
