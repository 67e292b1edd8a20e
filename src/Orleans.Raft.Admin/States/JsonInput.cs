using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Orleans.Raft.Admin;

/// <summary>Reads JSON that a person has edited, and finds what a serializer has not kept of it.</summary>
internal static partial class JsonInput
{
    private const int MaxQuoted = 80;

    private static readonly JsonDocumentOptions Lenient = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
        AllowDuplicateProperties = false,
    };

    /// <summary>Reads UTF-8, or the encoding that a byte order mark names. Allows comments and trailing commas.</summary>
    /// <exception cref="AdminException">It is not JSON, or is null.</exception>
    public static JsonNode Parse(byte[] bytes)
    {
        using var reader = new StreamReader(new MemoryStream(bytes));
        var text = reader.ReadToEnd();

        // The reader replaces what it can't decode, and takes UTF-16 without a mark for UTF-8 with zeros.
        if (text.Contains('\0') || !bytes.AsSpan().EndsWith(reader.CurrentEncoding.GetBytes(text)))
        {
            throw new AdminException(
                400,
                $"The text is not valid {reader.CurrentEncoding.WebName}, and no byte order mark names another encoding. "
                    + "Save the file as UTF-8."
            );
        }

        try
        {
            return (string.IsNullOrWhiteSpace(text) ? null : JsonNode.Parse(text, documentOptions: Lenient))
                ?? throw new AdminException(400, "The JSON is empty or null. To delete a state, clear it.");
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
                {
                    if (stored.TryGetPropertyValue(member.Key, out var value))
                    {
                        return FindLoss(member.Value, value, isKnown, $"{path}.{member.Key}");
                    }

                    // Serializers of JSON may leave out default values, and types that are the declared ones.
                    var mayBeLeftOut =
                        member.Key == "$type" || (IsDefault(member.Value) && isKnown(members, member.Key));
                    return mayBeLeftOut ? null : $"{path}.{member.Key} would not be stored";
                })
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

    /// <summary>The array inside a node, in which serializers that keep references wrap it.</summary>
    public static JsonNode? Unwrap(JsonNode? node) =>
        node is JsonObject wrapper && wrapper["$values"] is JsonArray items ? items : node;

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

    private static bool AreSpellings(string one, string other) =>
        one == other
        || (Guid.TryParse(one, out var guid) && Guid.TryParse(other, out var same) && guid == same)
        || (TimeOf(one) is { } time && time == TimeOf(other));

    private static DateTimeOffset? TimeOf(string text) =>
        text is [_, _, _, _, '-', ..]
        && DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? time
            : null;

    private static string Quote(JsonNode? node)
    {
        var text = node?.ToJsonString(AdminJson.Options) ?? "null";
        return text.Length > MaxQuoted ? $"{text[..MaxQuoted]}..." : text;
    }

    [GeneratedRegex(@"\[[0-9]+\]")]
    private static partial Regex Position();
}
