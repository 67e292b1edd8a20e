using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary>Reads the fields of an answer. A field that an older silo does not send is empty.</summary>
internal static class JsonFields
{
    public const int MaxDepth = 80;

    private static readonly JsonSerializerOptions Indented = new()
    {
        WriteIndented = true,
        MaxDepth = MaxDepth,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    private static readonly JsonSerializerOptions Compact = new(Indented) { WriteIndented = false };

    public static string Text(this JsonNode node, string name, string otherwise = "") =>
        node[name]?.ToString() ?? otherwise;

    public static long? Number(this JsonNode? node, string name) => node?[name]?.GetValue<long>();

    public static bool Is(this JsonNode node, string name) => node[name]?.GetValue<bool>() is true;

    public static JsonNode[] Items(this JsonNode? node, string name) =>
        [.. (node?[name] as JsonArray ?? []).OfType<JsonNode>()];

    /// <summary>A point in time, in UTC and without blanks.</summary>
    public static string Time(this JsonNode node, string name) =>
        DateTimeOffset.TryParse(
            node.Text(name),
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var time
        )
            ? time.UtcDateTime.ToString("s", CultureInfo.InvariantCulture) + "Z"
            : "-";

    /// <summary>A grain's key as the program wrote it. A guess of the silo follows the stored key.</summary>
    public static string ProgramKey(this JsonNode node, string ifNone = "-")
    {
        var stored = node["key"]?.ToString();
        var written = node["programKey"]?.ToString();
        if (written is null || written == stored)
        {
            return stored ?? ifNone;
        }

        return node.Text("keyKind") is "unknown" ? $"{stored} ({written}?)".TrimStart() : written;
    }

    /// <summary>A grain's stored key, if that is not the program's.</summary>
    public static string StoredKey(this JsonNode node) =>
        node["key"] is { } stored && $"{stored}" != node.ProgramKey() ? $"{stored}" : "-";

    /// <summary>JSON on one line, in which control and format characters are escaped.</summary>
    public static string PrintLine(this JsonNode node) => Terminal.Printable(node.ToJsonString(Compact));

    /// <summary>Indented JSON, in which control and format characters are escaped.</summary>
    public static string Print(this JsonNode node) =>
        string.Join(Indented.NewLine, node.ToJsonString(Indented).Split(Indented.NewLine).Select(Terminal.Printable));
}
