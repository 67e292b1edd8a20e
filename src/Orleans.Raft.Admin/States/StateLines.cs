using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>
/// Turns JSON Lines into the rows of an import. A line is what <c>state export</c> writes, of which it needs only the
/// grain's type, its key and the value. A line that is wrong becomes a refused row, so it holds up no other.
/// </summary>
/// <param name="services">The silo's services.</param>
/// <param name="provider">The provider for all lines; null for the one that each line or its grain's class
/// names.</param>
/// <param name="writers">The serializer for the new rows of each provider that may be named.</param>
internal sealed class StateLines(
    IServiceProvider services,
    string? provider,
    IReadOnlyDictionary<string, StateSerializer> writers
)
{
    private static readonly JsonDocumentOptions Strict = new() { AllowDuplicateProperties = false, MaxDepth = 80 };

    // Those that an import reads, and the others of an export.
    private static readonly HashSet<string> Fields =
    [
        "type",
        "key",
        "programKey",
        "storedKey",
        "name",
        "provider",
        "value",
        "payload",
        "serializerId",
        "version",
        "id",
        "keyKind",
        "etag",
        "bytes",
        "serializer",
        "valueType",
        "note",
        "grain",
        "group",
    ];

    private readonly GrainKeys _keys = new(services);
    private readonly LineClasses _classes = new(services);

    /// <summary>The rows of the lines that have states, each with its provider.</summary>
    /// <exception cref="AdminException">The text is not JSON Lines.</exception>
    public IEnumerable<(string Provider, ImportRow Row)> Read(ReadOnlyMemory<byte> text, long firstLine)
    {
        if (firstLine == 1)
        {
            LineFormat.RequireLines(text.Span);
        }

        for (var number = firstLine; !text.IsEmpty; number++)
        {
            var end = text.Span.IndexOf((byte)'\n');
            var line = end < 0 ? text : text[..(end + 1)];
            text = text[line.Length..];

            // Files that were joined have a byte order mark in the middle.
            if (line.Span.StartsWith(Encoding.UTF8.Preamble))
            {
                line = line[Encoding.UTF8.Preamble.Length..];
            }

            if (line.Span.ContainsAnyExcept(" \t\r\n"u8) && Read(line.Span, number) is { } row)
            {
                yield return row;
            }
        }
    }

    private static AdminException Wrong(string error) => new(400, error);

    private static void RequireKnownFields(JsonObject fields)
    {
        if (fields.ContainsKey("cleared"))
        {
            throw Wrong("The line reports a cleared state, and an import deletes none. Clear the state, if it exists.");
        }

        if (fields.Select(static one => one.Key).FirstOrDefault(static name => !Fields.Contains(name)) is { } unknown)
        {
            throw Wrong($"The line has the unknown field '{unknown}'. The members of the state belong inside 'value'.");
        }
    }

    private JsonObject Parse(ReadOnlySpan<byte> line)
    {
        var limit = writers.Keys.Max(_classes.MaxLineBytesOf);
        if (line.Length > limit)
        {
            throw Wrong($"The line has {line.Length} bytes. With the provider's MaxStateSize, it may have {limit}.");
        }

        if (!Utf8.IsValid(line) || line.Contains((byte)0))
        {
            throw Wrong("The line is not UTF-8. Save the file as UTF-8.");
        }

        return JsonNode.Parse(line, documentOptions: Strict) as JsonObject
            ?? throw Wrong("The line is not a JSON object.");
    }

    // Null for a line with which the state feed only tells its position.
    private (string, ImportRow)? Read(ReadOnlySpan<byte> line, long number)
    {
        GrainId grain = default;
        var name = "";
        try
        {
            var fields = Parse(line);
            if (fields.Count == 1 && fields.GetAt(0).Key is "cursor" or "reset")
            {
                return null;
            }

            grain = GrainOf(fields);
            RequireKnownFields(fields);
            name = fields["name"]?.ToString() ?? "";
            var (target, stored) = FindState(fields, $"{grain.Type}");
            name = stored?.StateName ?? name;
            return (target, RowOf(number, fields, new(grain, name), target, stored));
        }
        catch (Exception exception) when (ImportRow.IsOwnFailure(exception))
        {
            // Serializers and the state's own constructors and properties may throw anything.
            var error =
                exception is JsonException
                    ? $"The JSON is invalid: {exception.Message.Split(" LineNumber:")[0]}"
                    : exception.Message;
            return (writers.Keys.First(), new ImportRow(number, grain, name).Refuse(error));
        }
    }

    private static string? KeyOf(JsonObject fields, string name) =>
        fields[name]?.GetValueKind() switch
        {
            null => null,
            JsonValueKind.String or JsonValueKind.Number => $"{fields[name]}",
            _ => throw Wrong(
                $"The '{name}' must be a text or a number. A compound key is one text, such as \"42+eu\"."
            ),
        };

    private GrainId GrainOf(JsonObject fields)
    {
        var type = fields["type"]?.ToString() is { Length: > 0 } given ? given : throw Wrong("The line has no 'type'.");
        var typed = TypedKey.Of(type, name => KeyOf(fields, name));

        // The id of an unchanged line of an export names its grain exactly, also if the key is no text.
        if (
            fields["id"] is { } id
            && StateId.TryParse($"{id}") is { } stateId
            && RecordKey.TryParse(stateId.Key, out var exact, out _)
        )
        {
            var stored = $"{exact.Key}";
            if (typed == new TypedKey($"{exact.Type}", stored, _keys.ProgramKeyOf(type, stored), StoredKey: null))
            {
                return exact;
            }
        }

        return GrainId.Create(type, typed.ReadOne(_keys, command: null));
    }

    private (string Provider, ImportedClass? Class) FindState(JsonObject fields, string type)
    {
        var all = _classes.AllOf(type);
        var name = fields["name"]?.ToString();
        var target = provider ?? fields["provider"]?.ToString();
        var named = Array.FindAll(all, one => (name ?? one.StateName) == one.StateName);
        var found = Array.FindAll(named, one => (target ?? one.Provider) == one.Provider);
        var stored = found is [var only] ? only : null;
        target = stored?.Provider ?? target;
        if (stored is null && (name is null || target is null || named.Length > 0))
        {
            throw Wrong(
                all is []
                    ? $"No class of the grain type '{type}' in this silo shows a state.{TypedGrainType.Hint(_keys, type)}"
                    : $"Give the 'name' and 'provider' of one state of '{type}': "
                        + $"{string.Join(", ", all.Select(static one => $"'{one.StateName}' in '{one.Provider}'"))}."
            );
        }

        return writers.ContainsKey(target!)
            ? (target!, stored)
            : throw Wrong($"There is no Raft storage provider '{target}'.");
    }

    private ImportRow RowOf(long number, JsonObject fields, RaftStateId id, string target, ImportedClass? stored)
    {
        var serializers = _classes.SerializersOf(target);
        var exported = fields["serializerId"] is { } given ? serializers.Of(new(given.GetValue<uint>())) : null;
        var value = fields["value"];
        if (fields["payload"] is { } payload)
        {
            var serializerId = (exported ?? throw Wrong("A 'payload' needs its 'serializerId'.")).SerializerId;
            var bytes = Convert.FromBase64String($"{payload}");
            fields.Remove("value");
            RequireSame(value, new(id.GrainId, id.StateName, serializerId, bytes, "", serializers), stored);
            return Of(serializerId, bytes);
        }

        if (value is null)
        {
            throw Wrong("The line has no 'value' or 'payload'.");
        }

        // The value is the stored text itself, and no class of this release could write it again.
        if (
            exported is { First.SerializerId.IsBinary: false }
            && (stored is null || exported.For(stored.Type).Version != exported.Version)
        )
        {
            return Of(exported.SerializerId, Encoding.UTF8.GetBytes(value.ToJsonString()));
        }

        if (stored is null)
        {
            throw Wrong(
                $"No class of '{id.GrainId.Type}' in this silo shows this state, so its 'value' can't be read."
            );
        }

        // The state stays with its serializer, because the form of its JSON depends on that.
        var writer = exported ?? writers[target];
        fields.Remove("value");
        if (stored.Content is not { } content || StateJson.FindContent(value, content) is not null)
        {
            var whole = _classes
                .ConverterOf(stored.Type, writer)
                .Convert(value, current: null, isExported: exported is not null);
            return Of(whole.SerializerId, whole.Payload);
        }

        var inner = _classes
            .ConverterOf(content.PropertyType, writer)
            .Convert(value, current: null, isExported: exported is not null);
        var state = TypedSerializer.For(content.PropertyType, writer.For(content.PropertyType)).Read(inner.Payload);
        if (fields["version"] is { } version)
        {
            state = StoredClass.OfAny(stored.Type)!.WithVersion(state!, version.GetValue<int>());
        }

        return StateImportRoutes.ImporterOf(services, target).RowOf(number, id.GrainId, stored, state, writer);

        ImportRow Of(SerializerId serializerId, ReadOnlyMemory<byte> bytes) =>
            new(number, id.GrainId, id.StateName) { Record = new(id.GrainId, id.StateName, serializerId, bytes) };
    }

    // The payload counts, so a change of the value would be lost.
    private void RequireSame(JsonNode? value, RaftStateRecord record, ImportedClass? stored)
    {
        if (value is null)
        {
            return;
        }

        var shownClass = StateJson.ClassOf(_keys.ClassOf($"{record.GrainId.Type}"), record.StateName, services);
        var (json, type, _) = StateJson.Read(record, shownClass);
        if (json is null)
        {
            return;
        }

        if (stored?.Content is { } content)
        {
            value = StateJson.FindContent(value, content)?.DeepClone() ?? value;
        }

        type ??= typeof(object);
        var shown = JsonNode.Parse(json.Value.GetRawText(), documentOptions: Strict);
        if (!JsonNode.DeepEquals(JsonValues.ToComparable(value, type), JsonValues.ToComparable(shown, type)))
        {
            throw Wrong("Its 'value' differs from its 'payload'. Remove the one that is not meant.");
        }
    }
}
