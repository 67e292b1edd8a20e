using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Microsoft.Extensions.DependencyInjection;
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

    private readonly GrainKeys _keys = new(services);
    private readonly Dictionary<string, ImportedClass[]> _classes = [];
    private readonly Dictionary<(Type, SerializerId), StateFromJson> _converters = [];

    /// <summary>The rows of the lines that are not blank, each with its provider.</summary>
    public IEnumerable<(string Provider, ImportRow Row)> Read(ReadOnlyMemory<byte> text, long firstLine)
    {
        for (var number = firstLine; !text.IsEmpty; number++)
        {
            var length = text.Span.IndexOf((byte)'\n') is >= 0 and var end ? end + 1 : text.Length;

            // Files that were joined have a byte order mark in the middle.
            var line = text[(text.Span.StartsWith(Encoding.UTF8.Preamble) ? Encoding.UTF8.Preamble.Length : 0)..length];
            text = text[length..];
            if (line.Span.ContainsAnyExcept(" \t\r\n"u8))
            {
                yield return Read(line.Span, number);
            }
        }
    }

    private static AdminException Wrong(string error) => new(400, error);

    private static JsonObject Parse(ReadOnlySpan<byte> line) =>
        !Utf8.IsValid(line) || line.Contains((byte)0) ? throw Wrong("The line is not UTF-8. Save the file as UTF-8.")
        : JsonNode.Parse(line, documentOptions: Strict) is JsonObject fields ? fields
        : throw Wrong("The line is not a JSON object.");

    private (string, ImportRow) Read(ReadOnlySpan<byte> line, long number)
    {
        GrainId grain = default;
        var name = "";
        try
        {
            var fields = Parse(line);
            grain = GrainOf(fields);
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
        if (!_classes.TryGetValue(type, out var all))
        {
            _classes[type] = all = ImportedClass.AllOf(GrainType.Create(type), services);
        }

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
        var serializers = services.GetRequiredKeyedService<StateSerializers>(target);
        var exported = fields["serializerId"] is { } given ? serializers.Of(new(given.GetValue<uint>())) : null;
        var value = fields["value"];
        if (fields["payload"] is { } payload)
        {
            var serializerId = (exported ?? throw Wrong("A 'payload' needs its 'serializerId'.")).SerializerId;
            var bytes = Convert.FromBase64String($"{payload}");
            RequireSame(value, new(id.GrainId, id.StateName, serializerId, bytes, "", serializers));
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
        if (
            stored.Content is not { } content
            || (value as JsonObject)?.ContainsKey(content.Name) is true && HasMetadata(value)
        )
        {
            var whole = ConverterOf(stored.Type, writer).Convert(value, current: null);
            return Of(whole.SerializerId, whole.Payload);
        }

        var inner = ConverterOf(content.PropertyType, writer).Convert(value, current: null);
        var state = TypedSerializer.For(content.PropertyType, writer.For(content.PropertyType)).Read(inner.Payload);
        return StateImportRoutes.ImporterOf(services, target).RowOf(number, id.GrainId, stored, state, writer);

        ImportRow Of(SerializerId serializerId, ReadOnlyMemory<byte> bytes) =>
            new(number, id.GrainId, id.StateName) { Record = new(id.GrainId, id.StateName, serializerId, bytes) };
    }

    // Tells Orleans' stored class from a class of the application that has a member of the same name.
    private static bool HasMetadata(JsonNode value) =>
        value["Metadata"] is not null || value["WriteVector"] is not null;

    // The payload counts, so a change of the value would be lost.
    private void RequireSame(JsonNode? value, RaftStateRecord record)
    {
        if (
            value is not null
            && StateJson.Read(record, _keys.ClassOf($"{record.GrainId.Type}"), _keys.Services).Value is { } shown
            && !JsonNode.DeepEquals(value, JsonNode.Parse(shown.GetRawText(), documentOptions: Strict))
        )
        {
            throw Wrong("Its 'value' differs from its 'payload'. Remove the one that is not meant.");
        }
    }

    private StateFromJson ConverterOf(Type type, StateSerializer writer)
    {
        writer = writer.For(type);
        return _converters.TryGetValue((type, writer.SerializerId), out var known)
            ? known
            : _converters[(type, writer.SerializerId)] = StateFromJson.For(type, writer, services);
    }
}
