using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Admin;

/// <summary>The JSON of the HTTP API, and of the answers between silos.</summary>
internal static class AdminJson
{
    public static JsonSerializerOptions Options { get; } =
        new(JsonSerializerDefaults.Web)
        {
            Converters = { new JsonStringEnumConverter(JsonNamingPolicy.KebabCaseLower) },

            // Answers are never embedded in HTML, and browsers are told not to guess their type.
            Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,

            // A state may be nested 64 levels deep within an answer.
            MaxDepth = 80,
        };
}
