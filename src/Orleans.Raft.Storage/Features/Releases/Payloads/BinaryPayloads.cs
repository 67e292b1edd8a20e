using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Session;
using Orleans.Serialization.WireProtocol;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The payloads of Orleans' binary serializer.</summary>
/// <remarks>
/// A field begins with a tag: three bits for its wire type, two that say whether the name of its class follows, and
/// three for the distance of its number from that of the field before. An object is a run of fields in sections, one
/// for each of its base classes and one for a record's parameters. All fields are counted from 1 in the order in which
/// they begin, and a reference has the count of its target, or 0 for null. The names of classes are counted in the same
/// way: each is spelled out once, and later fields have only its count.
/// </remarks>
internal sealed class BinaryPayloads(SerializerSessionPool sessions) : IPayloadFormat
{
    private const int ExtendedDistance = 7;
    private const byte EndOfObject = 0xe0;
    private const byte EndOfSection = 0xe8;

    public static string KeyOf(int section, uint number) =>
        string.Create(CultureInfo.InvariantCulture, $"{section}:{number}");

    /// <summary>The number that a field stores, if that is one of floating point.</summary>
    public static double? FloatOf(StoredValue value) =>
        value.Resolved.Source switch
        {
            Header { Wire: WireType.Fixed64 } one => BinaryPrimitives.ReadDoubleLittleEndian(one.Body.Span),
            Header { Wire: WireType.Fixed32 } one => BinaryPrimitives.ReadSingleLittleEndian(one.Body.Span),
            _ => null,
        };

    /// <summary>The same for a decimal, which has its length before it. Null is zero.</summary>
    public static decimal? DecimalOf(StoredValue value)
    {
        if (value.Resolved.Source is Header { Wire: WireType.LengthPrefixed, Body.Length: 1 + sizeof(decimal) } header)
        {
            return MemoryMarshal.Read<decimal>(header.Body.Span[1..]);
        }

        return value.IsNull ? 0 : null;
    }

    /// <inheritdoc/>
    public StoredValue Parse(ReadOnlyMemory<byte> payload)
    {
        using var session = sessions.GetSession();
        var reader = Reader.Create(payload.Span, session);
        var number = 0U;
        return ReadField(ref reader, payload, reader.ReadByte(), section: 0, ref number, [], []);
    }

    /// <inheritdoc/>
    public byte[]? Write(StoredValue root)
    {
        using var session = sessions.GetSession();
        var bytes = new ArrayBufferWriter<byte>();
        var writer = Writer.Create(bytes, session);
        var count = 0U;
        var written = new Dictionary<StoredValue, uint>();
        var classes = new Dictionary<string, uint>();
        WriteField(ref writer, root, distance: 0, written, classes, ref count);
        writer.Commit();
        return written.Keys.Any(one =>
            one.Source is Header { Named: var (name, was) } && classes.GetValueOrDefault(name) != was
        )
            ? null
            : bytes.WrittenSpan.ToArray();
    }

    private static StoredValue ReadField(
        ref Reader<SpanReaderInput> reader,
        ReadOnlyMemory<byte> payload,
        byte first,
        int section,
        ref uint number,
        List<StoredValue> all,
        List<StoredClass> classes
    )
    {
        RuntimeHelpers.EnsureSufficientExecutionStack();
        var tag = new Tag(first);
        number += tag.FieldIdDelta == ExtendedDistance ? reader.ReadVarUInt32() : tag.FieldIdDelta;
        var value = new StoredValue(KeyOf(section, number));
        all.Add(value);
        var header = new Header(section, number, tag.WireType, ReadClass(ref reader, payload, tag.SchemaType, classes));
        value.TypeName = header.Class?.Name;
        value.Source = header;
        var start = (int)reader.Position;
        switch (tag.WireType)
        {
            case WireType.Reference:
                var target = reader.ReadVarUInt32();
                value.Target = target > 0 ? all[(int)target - 1].Resolved : null;
                return value;
            case WireType.TagDelimited:
                List<StoredValue> parts = [];
                var last = 0U;
                for (byte next; (next = reader.ReadByte()) != EndOfObject; )
                {
                    if (next == EndOfSection)
                    {
                        header.LastSection = header.LastSection + 1;
                        last = 0;
                    }
                    else
                    {
                        parts.Add(ReadField(ref reader, payload, next, header.LastSection, ref last, all, classes));
                    }
                }

                value.Parts = parts;
                header.Named = ClassNamedBy(parts, classes);
                return value;
            case WireType.LengthPrefixed:
                var content = reader.ReadBytes(reader.ReadVarUInt32());
                value.Text = Convert.ToBase64String(content);
                value.IsZero = !content.ContainsAnyExcept((byte)0);
                break;
            default:
                var bits = tag.WireType switch
                {
                    WireType.VarInt => reader.ReadVarUInt64(),
                    WireType.Fixed32 => reader.ReadUInt32(),
                    WireType.Fixed64 => reader.ReadUInt64(),
                    _ => throw new InvalidDataException($"A field has the tag {first:x2}."),
                };
                var width = tag.WireType is WireType.VarInt ? "" : "f";
                value.Text = string.Create(CultureInfo.InvariantCulture, $"{bits}{width}");
                value.IsZero = bits == 0;
                break;
        }

        header.Body = payload[start..(int)reader.Position];
        return value;
    }

    // A System.Type is stored as the count of its class, if that was spelled out before. An object of the application
    // may look the same, so the count can't be corrected.
    private static (string Name, uint Count)? ClassNamedBy(List<StoredValue> parts, List<StoredClass> classes) =>
        parts is [{ Key: "0:0" } schema, { Key: "0:2" } named]
        && schema.Text == $"{(int)SchemaType.Referenced}"
        && uint.TryParse(named.Text, CultureInfo.InvariantCulture, out var count)
        && count >= 1
        && count <= classes.Count
            ? (classes[(int)count - 1].Name, count)
            : null;

    private static StoredClass? ReadClass(
        ref Reader<SpanReaderInput> reader,
        ReadOnlyMemory<byte> payload,
        SchemaType schema,
        List<StoredClass> classes
    )
    {
        var start = (int)reader.Position;
        switch (schema)
        {
            case SchemaType.Expected:
                return null;
            case SchemaType.Referenced:
                return classes[(int)reader.ReadVarUInt32() - 1];
            case SchemaType.WellKnown:
                return new($"#{reader.ReadVarUInt32()}", schema, payload[start..(int)reader.Position]);
            default:
                // A name has a version byte, a hash and a length before it.
                reader.Skip(1 + sizeof(int));
                var name = Encoding.UTF8.GetString(reader.ReadBytes(reader.ReadVarUInt32()));
                classes.Add(new(name, schema, payload[start..(int)reader.Position]));
                return classes[^1];
        }
    }

    private static void WriteField(
        ref Writer<ArrayBufferWriter<byte>> writer,
        StoredValue value,
        uint distance,
        Dictionary<StoredValue, uint> written,
        Dictionary<string, uint> classes,
        ref uint count
    )
    {
        RuntimeHelpers.EnsureSufficientExecutionStack();
        var content = value.Resolved;
        var own = ((Header)value.Source!).Class;
        var stored = (Header)content.Source!;
        var isReference = !written.TryAdd(content, ++count) || content.IsNull;
        var wire = isReference ? WireType.Reference : stored.Wire;
        var isNamed = own is { Schema: SchemaType.Encoded } && !classes.TryAdd(own.Name, (uint)classes.Count + 1);
        var schema = isNamed ? SchemaType.Referenced : own?.Schema ?? SchemaType.Expected;
        writer.WriteByte((byte)((uint)wire | (uint)schema | Math.Min(distance, ExtendedDistance)));
        if (distance >= ExtendedDistance)
        {
            writer.WriteVarUInt32(distance);
        }

        if (isNamed)
        {
            writer.WriteVarUInt32(classes[own!.Name]);
        }
        else if (own is not null)
        {
            writer.Write(own.Bytes.Span);
        }

        if (isReference)
        {
            writer.WriteVarUInt32(content.IsNull ? 0 : written[content]);
            return;
        }

        if (content.Parts is not { } parts)
        {
            writer.Write(stored.Body.Span);
            return;
        }

        var sections = parts
            .OrderBy(static one => ((Header)one.Source!).Number)
            .ToLookup(static one => ((Header)one.Source!).Section);
        var lastSection = sections.Select(static one => one.Key).Append(stored.LastSection).Max();
        for (var section = 0; section <= lastSection; section++)
        {
            var last = 0U;
            foreach (var part in sections[section])
            {
                var number = ((Header)part.Source!).Number;
                WriteField(ref writer, part, number - last, written, classes, ref count);
                last = number;
            }

            writer.WriteByte(section < lastSection ? EndOfSection : EndOfObject);
        }
    }

    private sealed record StoredClass(string Name, SchemaType Schema, ReadOnlyMemory<byte> Bytes);

    private sealed record Header(int Section, uint Number, WireType Wire, StoredClass? Class)
    {
        public ReadOnlyMemory<byte> Body { get; set; }

        public int LastSection { get; set; }

        /// <summary>The class that it refers to by its count, if it may be a <see cref="Type"/>.</summary>
        public (string Name, uint Count)? Named { get; set; }
    }
}
