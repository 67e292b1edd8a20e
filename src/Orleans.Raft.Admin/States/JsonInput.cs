using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Admin;

/// <summary>Reads JSON that a person has edited, and finds what a serializer has not kept of it.</summary>
internal static class JsonInput
{
    private const int MaxQuoted = 80;

    private static readonly Encoding[] Encodings =
    [
        new UTF32Encoding(bigEndian: false, byteOrderMark: true, throwOnInvalidCharacters: true),
        new UTF32Encoding(bigEndian: true, byteOrderMark: true, throwOnInvalidCharacters: true),
        new UnicodeEncoding(bigEndian: false, byteOrderMark: true, throwOnInvalidBytes: true),
        new UnicodeEncoding(bigEndian: true, byteOrderMark: true, throwOnInvalidBytes: true),
        new UTF8Encoding(encoderShouldEmitUTF8Identifier: true, throwOnInvalidBytes: true),
    ];

    private static readonly JsonDocumentOptions Lenient = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
        AllowDuplicateProperties = false,
    };

    /// <summary>Reads UTF-8, UTF-16 or UTF-32, with or without a byte order mark, comments and trailing commas.</summary>
    /// <exception cref="AdminException">It is not JSON, or is null.</exception>
    public static JsonNode Parse(byte[] bytes)
    {
        // Without a mark, the zeros of the first character tell the encoding: JSON begins with ASCII.
        var encoding = Array.Find(Encodings, one => bytes.AsSpan().StartsWith(one.Preamble))
            ?? Encodings[
                bytes switch
                {
                    [not 0, 0, 0, 0, ..] => 0,
                    [0, 0, 0, ..] => 1,
                    [not 0, 0, ..] => 2,
                    [0, ..] => 3,
                    _ => 4,
                }
            ];
        try
        {
            var text = encoding.GetString(bytes).TrimStart('\uFEFF').TrimEnd('\u001A');
            return (string.IsNullOrWhiteSpace(text) ? null : JsonNode.Parse(text, documentOptions: Lenient))
                ?? throw new AdminException(400, "The JSON is empty or null. To delete a state, clear it.");
        }
        catch (DecoderFallbackException exception)
        {
            throw new AdminException(
                400,
                $"The text is not valid {encoding.WebName} at byte {exception.Index}. Save the file as UTF-8."
            );
        }
        catch (JsonException exception)
        {
            var place = exception.LineNumber is { } line ? $" in line {line + 1}" : "";
            throw new AdminException(400, $"The JSON is invalid{place}: {exception.Message.Split(" LineNumber:")[0]}");
        }
    }

    /// <summary>The first value that was given and is not kept; null if all are. Other spellings of a value count.</summary>
    public static string? FindLoss(JsonNode? given, JsonNode? kept, string path = "$") =>
        (Unwrap(given), Unwrap(kept)) switch
        {
            (JsonObject members, JsonObject stored) => members
                .Where(member => member.Key is not ("$id" or "$ref"))
                .Select(member =>
                    // Serializers of JSON may leave out default values, and types that are the declared ones.
                    stored.TryGetPropertyValue(member.Key, out var value)
                        ? FindLoss(member.Value, value, $"{path}.{member.Key}")
                    : member.Key == "$type" || member.Value?.ToJsonString() is null or "0" or "false" ? null
                    : $"{path}.{member.Key} would not be stored"
                )
                .FirstOrDefault(loss => loss is not null),
            (JsonArray items, JsonArray stored) when items.Count == stored.Count => items
                .Select((item, at) => FindLoss(item, stored[at], $"{path}[{at}]"))
                .FirstOrDefault(loss => loss is not null),
            var (one, other) when JsonNode.DeepEquals(one, other) => null,
            (JsonValue one, JsonValue other) when AreSpellings($"{one}", $"{other}") => null,
            var (one, other) => $"{path} is {Quote(one)}, and would be stored as {Quote(other)}",
        };

    // Serializers that keep references wrap their arrays.
    private static JsonNode? Unwrap(JsonNode? node) =>
        node is JsonObject wrapper && wrapper["$values"] is JsonArray items ? items : node;

    private static bool AreSpellings(string one, string other) =>
        one == other
        || (Guid.TryParse(one, out var guid) && Guid.TryParse(other, out var same) && guid == same)
        || (TimeOf(one) is { } time && time == TimeOf(other));

    private static DateTimeOffset? TimeOf(string text) =>
        text is [_, _, _, _, '-', ..]
        && DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? time
            : null;

    private static string Quote(JsonNode? node) =>
        (node?.ToJsonString(AdminJson.Options) ?? "null") is var text && text.Length > MaxQuoted
            ? $"{text[..MaxQuoted]}..."
            : text;
}
