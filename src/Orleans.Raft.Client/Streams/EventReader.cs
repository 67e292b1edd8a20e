using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Serialization.TypeSystem;

namespace Orleans.Raft;

/// <summary>Deserializes the parts of an <see cref="EventPayload"/>, and names the type if that fails.</summary>
/// <remarks>
/// Orleans' serializer does not say which type it has failed to find. But it writes each name as the byte 1, the name's
/// hash (4), its length and the name, and the hash tells such a place from other bytes.
/// </remarks>
internal static class EventReader
{
    // An entry of the exception's data, because a silo or client of any release can deserialize that.
    private const string TypeKey = "Orleans.Raft.UnreadableType";
    private const int NameStart = 1 + sizeof(uint);

    // Serialized events may be followed by MemberDigests, their number (2) and this byte, with which no array ends.
    // Orleans' serializer does not look at what follows the array, so every release reads such events.
    private const byte EndOfDigests = 0xd1;
    private const int FooterSize = sizeof(ushort) + 1;

    public static IServiceProvider ServicesOf(Serializer serializer) => serializer.SessionPool.CodecProvider.Services;

    /// <exception cref="InvalidDataException">They can't be read, or not as their sender has read them.</exception>
    public static object?[] ReadEvents(Serializer serializer, ReadOnlyMemory<byte> bytes)
    {
        var events = ReadOnce();
        try
        {
            MemberDigests.Require(DigestsIn(bytes.Span), events, ReadOnce);
        }
        catch (InvalidDataException misread)
        {
            throw Unreadable("An event", unknown: null, FindTypeNames(bytes.Span).FirstOrDefault(), misread);
        }

        return events;

        object?[] ReadOnce() => Read<object?[]>(serializer, bytes, "An event", static all => all);
    }

    /// <summary>Serialized events as they go from a client to a silo, or the other way.</summary>
    public static ReadOnlyMemory<byte> WithDigests(Serializer serializer, ReadOnlyMemory<byte> bytes)
    {
        if (!DigestsIn(bytes.Span).IsEmpty || FindTypeNames(bytes.Span) is [])
        {
            return bytes;
        }

        object?[] events;
        try
        {
            events = ReadEvents(serializer, bytes);
        }
        catch (InvalidDataException)
        {
            // This process need not have the class. The receiver reports an event that it can't read either.
            return bytes;
        }

        if (events is [RaftStateChange change])
        {
            change.AddDigests();
            return serializer.SerializeToArray(events);
        }

        var digests = MemberDigests.Of(events);
        if (digests.Length == 0)
        {
            return bytes;
        }

        byte[] whole = [.. bytes.Span, .. digests, 0, 0, EndOfDigests];
        var count = (ushort)(digests.Length / MemberDigests.EntrySize);
        BinaryPrimitives.WriteUInt16LittleEndian(whole.AsSpan(^FooterSize..), count);
        return whole;
    }

    /// <exception cref="InvalidDataException">It can't be read.</exception>
    public static Dictionary<string, object> ReadContext(Serializer serializer, ReadOnlyMemory<byte> bytes) =>
        Read<Dictionary<string, object>>(
            serializer,
            bytes,
            "A value in the RequestContext of an event",
            static context => context.Values
        );

    /// <summary>The type that an error of this class names; null for any other error.</summary>
    public static string? UnreadableTypeOf(Exception exception) => exception.Data[TypeKey] as string;

    /// <summary>The names of types in serialized bytes, in order.</summary>
    public static List<string> FindTypeNames(ReadOnlySpan<byte> bytes)
    {
        var names = new List<string>();
        for (
            ;
            bytes.IndexOf((byte)1) is >= 0 and var at && at + NameStart + 2 <= bytes.Length;
            bytes = bytes[(at + 1)..]
        )
        {
            // The lowest set bit of a length tells how many bytes it has. A name needs one or two.
            var rest = bytes[(at + NameStart)..];
            var (size, length) =
                (rest[0] & 1) == 1 ? (1, rest[0] >> 1) : (2, BinaryPrimitives.ReadUInt16LittleEndian(rest) >> 2);
            if (length == 0 || size + length > rest.Length)
            {
                continue;
            }

            var name = rest.Slice(size, length);
            if (
                !name.ContainsAnyInRange((byte)0, (byte)31)
                && XxHash32.HashToUInt32(name) == BinaryPrimitives.ReadUInt32BigEndian(bytes[(at + 1)..])
            )
            {
                names.Add(Encoding.UTF8.GetString(name));
            }
        }

        return names;
    }

    /// <summary>The type that a stored name stands for; null if this process can't read it.</summary>
    public static Type? TryResolve(TypeConverter types, string name)
    {
        try
        {
            return types.TryParse(name, out var type) ? type : null;
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            // The type is not allowed here, or its assembly can't be loaded.
            return null;
        }
    }

    private static ReadOnlySpan<byte> DigestsIn(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < FooterSize || bytes[^1] != EndOfDigests)
        {
            return default;
        }

        var size = BinaryPrimitives.ReadUInt16LittleEndian(bytes[^FooterSize..]) * MemberDigests.EntrySize;
        var rest = bytes[..^FooterSize];
        return size <= rest.Length ? rest[^size..] : default;
    }

    private static T Read<T>(
        Serializer serializer,
        ReadOnlyMemory<byte> bytes,
        string what,
        Func<T, IEnumerable<object?>> valuesOf
    )
    {
        T read;
        try
        {
            read = serializer.Deserialize<T>(bytes.Span)!;
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            // Codecs and the application's own callbacks may throw anything.
            throw Unreadable(
                what,
                FindUnknown(serializer, bytes),
                FindTypeNames(bytes.Span).FirstOrDefault(),
                exception
            );
        }

        // Orleans may read a value of an unknown type as a plain object.
        return
            valuesOf(read).Any(static value => value?.GetType() == typeof(object))
            && FindUnknown(serializer, bytes) is { } unknown
            ? throw Unreadable(what, unknown, null, null)
            : read;
    }

    private static string? FindUnknown(Serializer serializer, ReadOnlyMemory<byte> bytes)
    {
        var types = ServicesOf(serializer).GetRequiredService<TypeConverter>();
        return FindTypeNames(bytes.Span).Find(name => TryResolve(types, name) is null);
    }

    private static InvalidDataException Unreadable(string what, string? unknown, string? first, Exception? cause) =>
        new(
            unknown is null
                ? $"{what} of the type {first ?? "unknown"} can't be deserialized: {cause?.Message} Has a member changed its type or its [Id]?"
                : $"{what} can't be deserialized, because this process does not know the type {unknown}. If the type was "
                    + "renamed, give it an [Alias] with its former name.",
            cause
        )
        {
            Data = { [TypeKey] = unknown ?? first ?? "unknown" },
        };
}
