using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;

namespace Orleans.Raft.Storage.Records;

/// <summary>
/// The bytes under which a grain state is kept: grain type, state name, both with a two-byte length before them, then
/// the grain's key. So keys are unambiguous, and the records of one type and state lie together in the order of the
/// grains' keys, which is the order of an export. Fixed for ever: it is on disk.
/// </summary>
internal static class RecordKey
{
    // Throws on unpaired surrogates: replacing them all with one character would give two states the same key.
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>Builds the key.</summary>
    /// <exception cref="ArgumentException">Grain type, grain key or state name exceeds 65,535 bytes (a longer key would
    /// not fit the space allowed for it in a command), or the state name has an unpaired surrogate.</exception>
    public static byte[] Create(GrainId grainId, string stateName)
    {
        var type = grainId.Type.AsSpan();
        var state = Utf8.GetByteCount(stateName);
        if (type.Length > ushort.MaxValue || state > ushort.MaxValue || grainId.Key.AsSpan().Length > ushort.MaxValue)
        {
            throw new ArgumentException(
                $"State '{Shortened(stateName)}' of grain {Shortened(grainId.ToString())}: type, key and state name "
                    + $"may have {ushort.MaxValue} bytes each; "
                    + $"they have {type.Length}, {grainId.Key.AsSpan().Length} and {state}."
            );
        }

        var key = new byte[4 + type.Length + state + grainId.Key.AsSpan().Length];
        var rest = WritePart(key, type);
        BinaryPrimitives.WriteUInt16BigEndian(rest, (ushort)state);
        Utf8.GetBytes(stateName, rest[2..]);
        grainId.Key.AsSpan().CopyTo(rest[(2 + state)..]);
        return key;
    }

    /// <summary>Takes a key apart.</summary>
    public static bool TryParse(ReadOnlySpan<byte> key, out GrainId grainId, out string stateName)
    {
        grainId = default;
        stateName = string.Empty;
        if (!TryReadPart(ref key, out var type) || !TryReadPart(ref key, out var state))
        {
            return false;
        }

        grainId = GrainId.Create(new GrainType(type.ToArray()), new IdSpan(key.ToArray()));
        stateName = Encoding.UTF8.GetString(state);
        return true;
    }

    /// <summary>A hash of the grain type and the state name in a key. It is on disk too.</summary>
    public static ulong KindOf(ReadOnlySpan<byte> key)
    {
        var rest = key;
        return TryReadPart(ref rest, out _) && TryReadPart(ref rest, out _)
            ? XxHash64.HashToUInt64(key[..^rest.Length])
            : 0;
    }

    /// <summary>The grain's key in a key; empty if the bytes are none.</summary>
    public static ReadOnlySpan<byte> GrainKeyOf(ReadOnlySpan<byte> key) =>
        TryReadPart(ref key, out _) && TryReadPart(ref key, out _) ? key : [];

    /// <summary>Writes a part of a key behind its two-byte length, and returns the room that follows.</summary>
    public static Span<byte> WritePart(Span<byte> destination, ReadOnlySpan<byte> part)
    {
        BinaryPrimitives.WriteUInt16BigEndian(destination, (ushort)part.Length);
        part.CopyTo(destination[2..]);
        return destination[(2 + part.Length)..];
    }

    /// <summary>Takes what <see cref="WritePart"/> wrote off the front; false where it is not whole.</summary>
    public static bool TryReadPart(ref ReadOnlySpan<byte> source, out ReadOnlySpan<byte> part)
    {
        part = default;
        if (source.Length < 2 || source.Length - 2 < BinaryPrimitives.ReadUInt16BigEndian(source))
        {
            return false;
        }

        var length = BinaryPrimitives.ReadUInt16BigEndian(source);
        part = source.Slice(2, length);
        source = source[(2 + length)..];
        return true;
    }

    private static string Shortened(string text) => text.Length <= 100 ? text : $"{text.AsSpan(0, 100)}…";
}
