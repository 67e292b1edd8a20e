using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Admin;

/// <summary>
/// Turns a stored state into JSON. A payload that is JSON already is shown as it is. Any other payload does not name its
/// type, so the type is taken from the grain class that declares the state.
/// </summary>
internal static class StateJson
{
    private const BindingFlags Members = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly JsonSerializerOptions Options = new()
    {
        IncludeFields = true,
        ReferenceHandler = ReferenceHandler.IgnoreCycles,
        NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals,
        Converters = { new JsonStringEnumConverter(), new GrainConverter() },
        TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { AddHiddenMembers } },
    };

    /// <summary>The state as JSON, its type if that is known, and otherwise why there is no JSON.</summary>
    public static (JsonElement? Value, Type? Type, string? Note) Read(RaftStateRecord record, IServiceProvider services)
    {
        var type = services.GetRequiredService<GrainClassMap>().TryGetGrainClass(record.GrainId.Type, out var grain)
            ? FindStateType(grain, record.StateName)
            : null;
        if (record.Mark != SerializerMark.Binary && TryParse(record.Payload) is { } stored)
        {
            return (stored, type, null);
        }

        try
        {
            var state = typeof(RaftStateRecord)
                .GetMethod(nameof(RaftStateRecord.GetState))!
                .MakeGenericMethod(type ?? typeof(object))
                .Invoke(record, BindingFlags.DoNotWrapExceptions, binder: null, parameters: null, culture: null);
            if (type is not null || state?.GetType() != typeof(object))
            {
                return (JsonSerializer.SerializeToElement(state, Options), type ?? state?.GetType(), null);
            }
        }
        catch (Exception exception) when (type is not null)
        {
            // Serializers and the state's own properties may throw anything.
            return (null, type, $"The state cannot be shown as {type}: {exception.Message}");
        }
        catch (Exception)
        {
            // Without a declared type, reading succeeds only if the payload happens to name its own.
        }

        return (null, null, "The state's type is not known, because no grain class in this silo declares this state.");
    }

    private static Type? FindStateType(Type grain, string name)
    {
        var declared =
            from parameter in grain.GetConstructors(Members).SelectMany(constructor => constructor.GetParameters())
            let attribute = parameter.GetCustomAttribute<PersistentStateAttribute>()
            where
                attribute is not null
                && (string.IsNullOrEmpty(attribute.StateName) ? parameter.Name : attribute.StateName) == name
            select parameter.ParameterType.GenericTypeArguments.FirstOrDefault();
        return declared.FirstOrDefault() ?? (name == "state" ? FindInherited(grain) : null);

        static Type? FindInherited(Type? type) =>
            type is null ? null
            : type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Grain<>) ? type.GenericTypeArguments[0]
            : FindInherited(type.BaseType);
    }

    private static JsonElement? TryParse(ReadOnlyMemory<byte> payload)
    {
        try
        {
            return JsonElement.Parse(payload.Span);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    // Orleans also stores private members that have an [Id].
    private static void AddHiddenMembers(JsonTypeInfo info)
    {
        for (var type = info.Type; info.Kind is JsonTypeInfoKind.Object && type is not null; type = type.BaseType)
        {
            foreach (var member in type.GetMembers(Members | BindingFlags.DeclaredOnly))
            {
                if (member.IsDefined(typeof(IdAttribute)) && info.Properties.All(shown => shown.Name != member.Name))
                {
                    var (field, property) = (member as FieldInfo, member as PropertyInfo);
                    var added = info.CreateJsonPropertyInfo(field?.FieldType ?? property!.PropertyType, member.Name);
                    added.Get = field is null ? property!.GetValue : field.GetValue;
                    info.Properties.Add(added);
                }
            }
        }
    }

    /// <summary>Writes a reference to a grain as the grain's id.</summary>
    private sealed class GrainConverter : JsonConverter<IAddressable>
    {
        public override bool CanConvert(Type typeToConvert) => typeToConvert.IsAssignableTo(typeof(IAddressable));

        public override IAddressable Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) => throw new NotSupportedException("States are only written as JSON.");

        public override void Write(Utf8JsonWriter writer, IAddressable value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.GetGrainId().ToString());
    }
}
