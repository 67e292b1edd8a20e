using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Orleans.Raft.Admin;

/// <summary>Reads JSON that a person has edited, and finds what a serializer has not kept of it.</summary>
internal static partial class JsonInput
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
    /// <param name="given">What a person has written.</param>
    /// <param name="kept">What comes back from the serializer.</param>
    /// <param name="isKnown">Whether the serializer reads a member of an object in <paramref name="given"/>.</param>
    /// <param name="path">The way to both.</param>
    public static string? FindLoss(
        JsonNode? given,
        JsonNode? kept,
        Func<JsonObject, string, bool> isKnown,
        string path = "$"
    ) =>
        (Unwrap(given), Unwrap(kept)) switch
        {
            (JsonObject members, JsonObject stored) => members
                .Where(member => member.Key is not ("$id" or "$ref"))
                .Select(member =>
                    // Serializers of JSON may leave out default values, and types that are the declared ones.
                    stored.TryGetPropertyValue(member.Key, out var value)
                        ? FindLoss(member.Value, value, isKnown, $"{path}.{member.Key}")
                    : member.Key == "$type" || (IsDefault(member.Value) && isKnown(members, member.Key)) ? null
                    : $"{path}.{member.Key} would not be stored"
                )
                .FirstOrDefault(loss => loss is not null),
            (JsonArray items, JsonArray stored) when items.Count == stored.Count => items
                .Select((item, at) => FindLoss(item, stored[at], isKnown, $"{path}[{at}]"))
                .FirstOrDefault(loss => loss is not null),
            var (one, other) when JsonNode.DeepEquals(one, other) => null,
            (JsonValue one, JsonValue other) when AreSpellings($"{one}", $"{other}") => null,
            var (one, other) => $"{path} is {Quote(one)}, and would be stored as {Quote(other)}",
        };

    /// <summary>
    /// Whether a serializer reads a member. One that it has left out may be misspelled, or have its default value. With
    /// another value, only the second comes back, or is rejected.
    /// </summary>
    /// <param name="owner">The object that has the member, within the whole JSON.</param>
    /// <param name="name">The member.</param>
    /// <param name="roundTrip">What the serializer keeps of some JSON; null if it rejects that.</param>
    public static bool IsRead(JsonObject owner, string name, Func<JsonNode, JsonNode?> roundTrip)
    {
        var changed = owner.Root.DeepClone();
        Locate(owner, changed)![name] = owner[name]?.GetValueKind() is JsonValueKind.False ? (JsonNode)true : 1;
        return roundTrip(changed) is not { } kept
            || (Locate(owner, kept) is JsonObject members && members.ContainsKey(name));
    }

    /// <summary>A path without the positions in arrays, so that it is the same for all their items.</summary>
    public static string ShapeOf(JsonNode node) => Position().Replace(node.GetPath(), "");

    /// <summary>Gives the date at a path the form of ISO 8601. False if there is none with a space for its T.</summary>
    public static bool TryRespellDate(JsonNode? node, string? path)
    {
        if (node is null || path?.StartsWith(node.GetPath(), StringComparison.Ordinal) is not true)
        {
            return false;
        }

        if (
            node is JsonValue
            && node.GetPath() == path
            && SpacedDate().Match($"{node}") is { Success: true } date
            && node.Parent is not null
        )
        {
            node.ReplaceWith(date.Result("$1T$2$3"));
            return true;
        }

        return node is JsonObject members
            ? members.Any(one => TryRespellDate(one.Value, path))
            : node is JsonArray items && items.Any(one => TryRespellDate(one, path));
    }

    private static bool IsDefault(JsonNode? value) =>
        value?.GetValueKind() switch
        {
            null or JsonValueKind.False => true,
            JsonValueKind.Number => value.AsValue().TryGetValue<double>(out var number) && number == 0,
            _ => false,
        };

    // The node of another document that is at the same place.
    private static JsonNode? Locate(JsonNode node, JsonNode other) =>
        node.Parent switch
        {
            null => other,
            JsonArray items => (Unwrap(Locate(items, other)) as JsonArray)?.ElementAtOrDefault(node.GetElementIndex()),
            var owner when node.GetPropertyName() == "$values" => Locate(owner, other),
            var owner => (Locate(owner, other) as JsonObject)?[node.GetPropertyName()],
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

    [GeneratedRegex(@"\[[0-9]+\]")]
    private static partial Regex Position();

    [GeneratedRegex("^([0-9]{4}-[0-9]{2}-[0-9]{2}) ([0-9]{2}:[0-9:.]+) ?(Z|[+-][0-9:]+)?$")]
    private static partial Regex SpacedDate();
}
