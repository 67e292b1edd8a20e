using System.Buffers;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The payloads of both JSON serializers.</summary>
/// <remarks>
/// An object may begin with <c>$id</c>, by which a later <c>$ref</c> names it, and with <c>$type</c>. An array that
/// needs one of those is an object with <c>$values</c>.
/// </remarks>
internal sealed class JsonPayloads : IPayloadFormat
{
    private const int MaxDepth = 1000;

    /// <inheritdoc/>
    public StoredValue Parse(ReadOnlyMemory<byte> payload) =>
        Read("", JsonElement.Parse(payload.Span, new() { MaxDepth = MaxDepth }), []);

    /// <inheritdoc/>
    public byte[]? Write(StoredValue root)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
        {
            Write(json, root, []);
        }

        return bytes.WrittenSpan.ToArray();
    }

    private static StoredValue Read(string key, JsonElement json, Dictionary<string, StoredValue> named)
    {
        var value = new StoredValue(key) { Source = json };
        switch (json.ValueKind)
        {
            case JsonValueKind.Array:
                value.Parts = ElementsOf(json);
                break;
            case JsonValueKind.Object:
                List<StoredValue> parts = [];
                foreach (var member in json.EnumerateObject())
                {
                    switch (member.Name)
                    {
                        case "$id":
                            named[$"{member.Value}"] = value;
                            break;
                        case "$ref":
                            value.Target = named[$"{member.Value}"];
                            return value;
                        case "$type":
                            value.TypeName = $"{member.Value}";
                            break;
                        case "$values":
                            parts = ElementsOf(member.Value);
                            break;
                        default:
                            parts.Add(Read(member.Name, member.Value, named));
                            break;
                    }
                }

                value.Parts = parts;
                break;
            case not JsonValueKind.Null:
                value.Text = TextOf(json);
                value.IsZero =
                    value.Text
                        is ""
                            or "0"
                            or "False"
                            or "00:00:00"
                            or "00000000-0000-0000-0000-000000000000"
                            or "0001-01-01"
                    || value.Text.StartsWith("0001-01-01T00:00:00", StringComparison.Ordinal);
                break;
        }

        return value;

        List<StoredValue> ElementsOf(JsonElement array) =>
            [.. array.EnumerateArray().Select(one => Read(StoredValue.Elements, one, named))];
    }

    // 1 and 1.0 are the same number, and a time is the same with "Z" and with "+00:00".
    private static string TextOf(JsonElement json) =>
        json.ValueKind switch
        {
            JsonValueKind.Number when json.TryGetDecimal(out var number) && (number != 0 || json.GetDouble() == 0) =>
                number.ToString("G29", CultureInfo.InvariantCulture),
            JsonValueKind.String
                when json.GetString() is { } text && text.EndsWith("+00:00", StringComparison.Ordinal) =>
                $"{text[..^"+00:00".Length]}Z",
            _ => $"{json}",
        };

    private static void Write(Utf8JsonWriter json, StoredValue value, Dictionary<StoredValue, string> named)
    {
        value = value.Resolved;
        var source = (JsonElement)value.Source!;
        if (value.Parts is not { } parts)
        {
            json.WriteRawValue(JsonMarshal.GetRawUtf8Value(source), skipInputValidation: true);
            return;
        }

        if (source.ValueKind is JsonValueKind.Array)
        {
            WriteElements();
            return;
        }

        json.WriteStartObject();
        if (named.TryGetValue(value, out var id))
        {
            json.WriteString("$ref", id);
            json.WriteEndObject();
            return;
        }

        if (source.TryGetProperty("$id", out _))
        {
            json.WriteString("$id", named[value] = $"{named.Count + 1}");
        }

        if (source.TryGetProperty("$type", out var type))
        {
            json.WritePropertyName("$type");
            type.WriteTo(json);
        }

        if (source.TryGetProperty("$values", out _))
        {
            json.WritePropertyName("$values");
            WriteElements();
        }
        else
        {
            foreach (var part in parts)
            {
                json.WritePropertyName(part.Key);
                Write(json, part, named);
            }
        }

        json.WriteEndObject();

        void WriteElements()
        {
            json.WriteStartArray();
            parts.ForEach(part => Write(json, part, named));
            json.WriteEndArray();
        }
    }
}
