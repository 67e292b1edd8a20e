using System.Text;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// The key under which a reminder is stored: the table's number, the grain's uniform hash (4,
/// big-endian), grain type and grain key, each after a two-byte length, then the reminder's name. So rows sort in the
/// order of Orleans' ring, and a grain's rows are adjacent. The format is on disk and must never change.
/// </summary>
internal static class ReminderKey
{
    // Throws on unpaired surrogates, which have no UTF-8 form: a replacement character would give two names the same
    // key.
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>Builds the key of a reminder.</summary>
    /// <exception cref="ArgumentException">The name is empty, too long or not valid text, or the grain id is
    /// invalid.</exception>
    public static byte[] Create(GrainId grain, string name)
    {
        if (string.IsNullOrEmpty(name))
        {
            throw new ArgumentException($"A reminder of grain {grain} has no name.", nameof(name));
        }

        int length;
        try
        {
            length = Utf8.GetByteCount(name);
        }
        catch (EncoderFallbackException exception)
        {
            throw new ArgumentException(
                $"The name of a reminder of grain {grain} is not valid Unicode: it has half of a surrogate pair at "
                    + $"index {exception.Index}.",
                nameof(name),
                exception
            );
        }

        if (length > ushort.MaxValue)
        {
            throw new ArgumentException(
                $"The name '{name.AsSpan(0, 100)}…' of a reminder has {length} bytes; it may have {ushort.MaxValue}.",
                nameof(name)
            );
        }

        var start = OfGrain(grain);
        var key = new byte[start.Length + length];
        start.CopyTo(key, 0);
        Utf8.GetBytes(name, key.AsSpan(start.Length));
        return key;
    }

    /// <summary>What the keys of all reminders of a grain begin with.</summary>
    /// <exception cref="ArgumentException">The grain's type is empty, or its type or key is too long.</exception>
    public static byte[] OfGrain(GrainId grain)
    {
        var type = grain.Type.AsSpan();
        var key = grain.Key.AsSpan();
        if (type.IsEmpty || type.Length > ushort.MaxValue || key.Length > ushort.MaxValue)
        {
            throw new ArgumentException(
                $"Type and key of a grain with reminders may have {ushort.MaxValue} bytes each, and the type must not be "
                    + $"empty; they have {type.Length} and {key.Length}.",
                nameof(grain)
            );
        }

        var name = new byte[(2 * sizeof(ushort)) + type.Length + key.Length];
        RecordKey.WritePart(RecordKey.WritePart(name, type), key);
        return RowKey.Create(RowKey.RingTable, grain.GetUniformHashCode(), name);
    }

    /// <summary>Takes a key apart.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a reminder's key.</exception>
    public static (GrainId Grain, string Name) Parse(ReadOnlyMemory<byte> key)
    {
        var rest = key.Span;
        if (rest.Length > RowKey.HashEnd && rest[0] == RowKey.RingTable)
        {
            rest = RowKey.NameOf(rest);
            if (RecordKey.TryReadPart(ref rest, out var type) && RecordKey.TryReadPart(ref rest, out var grain))
            {
                return (
                    GrainId.Create(new GrainType(type.ToArray()), new IdSpan(grain.ToArray())),
                    Utf8.GetString(rest)
                );
            }
        }

        throw new InvalidDataException($"The key {Convert.ToHexString(key.Span)} is not that of a reminder.");
    }
}
