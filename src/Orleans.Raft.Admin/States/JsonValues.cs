using System.Collections.Concurrent;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using System.Text.RegularExpressions;

namespace Orleans.Raft.Admin;

/// <summary>
/// The rules for the values in a state's JSON that hold for every serializer: how times are read, which members need a
/// value, and which differences do not count.
/// </summary>
internal static partial class JsonValues
{
    private static readonly ConcurrentDictionary<(JsonShape, bool), NotNullable[]> Required = new();

    /// <summary>Checks that JSON gives a value to each member that is not nullable.</summary>
    /// <param name="given">The JSON.</param>
    /// <param name="type">Its class.</param>
    /// <param name="isStoredAsJson">Whether the provider's serializer reads it. That may leave out a 0 or false.</param>
    /// <exception cref="JsonException">It does not.</exception>
    public static void RequireValues(JsonNode given, Type type, bool isStoredAsJson) =>
        JsonShape.Walk(given, type, (node, shape) =>
        {
            if (node is JsonObject members && shape.Info.Kind is JsonTypeInfoKind.Object)
            {
                RequireValues(members, shape, isStoredAsJson);
            }

            return node;
        });

    /// <summary>Changes the spelling of the times in JSON, so that the silo's time zone can't matter.</summary>
    public static JsonNode? SpellTimes(JsonNode? json, Type type) => JsonShape.Walk(json, type, static (node, shape) =>
        {
            if (node is JsonObject entries && IsTime(shape.Info.KeyType))
            {
                SpellKeys(entries, shape.Info.KeyType!);
            }
            else if (IsTime(shape.Info.Type) && node.GetValueKind() is JsonValueKind.String)
            {
                return JsonValue.Create(Spell($"{node}", shape.Info.Type));
            }

            return node;
        });

    /// <summary>Changes JSON for a comparison: it drops computed members, sorts sets, and gives enums as numbers.</summary>
    public static JsonNode? ToComparable(JsonNode? json, Type type) =>
        JsonShape.Walk(SpellTimes(json, type), type, static (node, shape) =>
        {
            if (
                shape.Info.Type.IsEnum
                && node is JsonValue
                && Enum.TryParse(shape.Info.Type, $"{node}", ignoreCase: true, out var member)
            )
            {
                return JsonNode.Parse(((Enum)member).ToString("D"))!;
            }

            if (shape.IsSet && JsonInput.Unwrap(node) is JsonArray items)
            {
                JsonNode?[] sorted =
                [
                    .. items
                        .OrderBy(static item => item?.ToJsonString(), StringComparer.OrdinalIgnoreCase)
                        .ThenBy(static item => item?.ToJsonString(), StringComparer.Ordinal),
                ];
                items.Clear();
                Array.ForEach(sorted, items.Add);
            }
            else if (node is JsonObject members)
            {
                var computed = members.Where(one => shape.IsComputed(one.Key, members));
                computed.ToList().ForEach(one => members.Remove(one.Key));
            }

            return node;
        });

    private static bool IsTime(Type? type) => type == typeof(DateTime) || type == typeof(DateTimeOffset);

    // A DateTime with an offset becomes UTC, and a DateTimeOffset without one is taken for UTC.
    private static string Spell(string text, Type type)
    {
        var culture = CultureInfo.InvariantCulture;
        if (
            !IsoDate().IsMatch(text)
            || !DateTimeOffset.TryParse(text, culture, DateTimeStyles.AssumeUniversal, out var time)
        )
        {
            return text;
        }

        if (type == typeof(DateTimeOffset))
        {
            return JsonSerializer.SerializeToElement(time).GetString()!;
        }

        var hasOffset = DateTime.Parse(text, culture, DateTimeStyles.AdjustToUniversal).Kind is DateTimeKind.Utc;
        return JsonSerializer.SerializeToElement(hasOffset ? time.UtcDateTime : time.DateTime).GetString()!;
    }

    private static void SpellKeys(JsonObject entries, Type type)
    {
        var given = entries.ToList();
        entries.Clear();
        given.ForEach(entry => entries.Add(Spell(entry.Key, type), entry.Value));
    }

    private static void RequireValues(JsonObject members, JsonShape shape, bool isStoredAsJson)
    {
        var required = Required.GetOrAdd((shape, isStoredAsJson), static key =>
            [.. FindRequired(key.Item1.Info, key.Item2)]
        );

        // A name that is not matched may be that of the member which seems to be missing.
        var isComplete = members.All(one => one.Key is "$id" or "$type" || shape.MemberOf(one.Key) is not null);
        foreach (var (member, mayBeMissing) in required)
        {
            var (name, value) = members.FirstOrDefault(one => shape.MemberOf(one.Key) == member);
            if (name is not null && value is null)
            {
                throw new JsonException($"{members.GetPath()}.{name} is null, and the member is not nullable.");
            }

            if (name is null && isComplete && !mayBeMissing)
            {
                throw new JsonException(
                    $"{members.GetPath()}.{member.Name} is missing. It is not nullable, and has no initial value."
                );
            }
        }
    }

    private static IEnumerable<NotNullable> FindRequired(JsonTypeInfo info, bool isStoredAsJson)
    {
        var initial = info.CreateObject?.Invoke();
        foreach (var member in info.Properties)
        {
            var isStored = isStoredAsJson
                ? !JsonShape.Has(member, "JsonIgnoreAttribute")
                : member.AssociatedParameter is not null || JsonShape.Has(member, nameof(IdAttribute));
            if (
                !isStored
                || member.IsSetNullable
                || JsonShape.IsReadOnly(member)
                || member.PropertyType == typeof(JsonElement)
            )
            {
                continue;
            }

            if (member.AssociatedParameter is { IsMemberInitializer: false } parameter)
            {
                yield return new(
                    member,
                    parameter.HasDefaultValue || (isStoredAsJson && member.PropertyType.IsValueType)
                );
            }
            else
            {
                yield return new(member, initial is null || member.Get?.Invoke(initial) is not null);
            }
        }
    }

    [GeneratedRegex("^[0-9]{4}-[0-9]{2}-[0-9]{2}($|[T ])")]
    private static partial Regex IsoDate();

    private sealed record NotNullable(JsonPropertyInfo Member, bool MayBeMissing);
}
