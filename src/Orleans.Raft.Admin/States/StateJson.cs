using System.Collections.Concurrent;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Orleans.Providers;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Serialization.WireProtocol;

namespace Orleans.Raft.Admin;

/// <summary>A state that a grain class declares.</summary>
internal sealed record DeclaredState(string Name, string Provider, Type Type);

/// <summary>The class as which a state is shown.</summary>
/// <param name="Type">Null if no grain class declares the state.</param>
/// <param name="Content">The member of Orleans' class around the state that holds it; null if there is no such class.</param>
internal readonly record struct ShownClass(Type? Type, PropertyInfo? Content);

/// <summary>
/// Turns a stored state into JSON. A payload that is JSON already is shown as it is. Any other payload does not name
/// its type, so the type is taken from the grain class that declares the state.
/// </summary>
internal static class StateJson
{
    private const string UnknownType =
        "The state's type is not known, because no grain class in this silo declares this state.";

    private const BindingFlags Members = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly ConcurrentDictionary<Type, DeclaredState[]> Declared = new();
    private static readonly ConcurrentDictionary<Type, MethodInvoker> Readers = new();

    private static readonly Type[] WithComparers =
    [
        typeof(Dictionary<,>),
        typeof(SortedDictionary<,>),
        typeof(SortedList<,>),
        typeof(HashSet<>),
        typeof(SortedSet<>),
        typeof(ConcurrentDictionary<,>),
    ];

    public static JsonSerializerOptions Options { get; } =
        new()
        {
            UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
            IncludeFields = true,
            ReferenceHandler = ReferenceHandler.IgnoreCycles,
            NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals,
            Converters = { new JsonStringEnumConverter(), new GrainConverter(null) },
            TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { AddHiddenMembers, AddSetters } },
        };

    /// <summary>Finds the class as which a grain's state is shown. That takes reflection, and so is slow.</summary>
    public static ShownClass ClassOf(Type? grain, string stateName, IServiceProvider services)
    {
        var type = FindDeclared(grain).FirstOrDefault(state => state.Name == stateName)?.Type
            ?? DeclaredStates.StoredClassOf(grain, stateName, provider: null, services);

        // Of Orleans' class around a transactional or event-sourced state, only the grain's own is shown.
        var content = type is null ? null : ImportedClass.ContentOf(type);
        return new(content?.PropertyType ?? type, content);
    }

    /// <summary>The state as JSON, its type if that is known, and otherwise why there is no JSON.</summary>
    public static (JsonElement? Value, Type? Type, string? Note) Read(RaftStateRecord record, ShownClass shownClass)
    {
        var (type, content) = shownClass;
        if (!record.SerializerId.IsBinary && TryParse(record.Payload) is { } stored)
        {
            return (content is null ? stored : MemberOf(stored, content.Name), type, null);
        }

        // An export would otherwise pay for an exception with each such state.
        if (type is null && record.SerializerId.IsBinary && OmitsItsType(record.Payload.Span))
        {
            return (null, null, UnknownType);
        }

        try
        {
            var state = Deserialize(record, type ?? typeof(object));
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

        return (null, null, UnknownType);
    }

    /// <summary>The grain's own class within JSON of Orleans' class around it; null if the JSON is not that.</summary>
    public static JsonNode? FindContent(JsonNode given, PropertyInfo content)
    {
        // The grain's class may have members named State and Metadata too.
        var sibling = content.Name is "CommittedState" ? "Metadata" : "WriteVector";
        return given is JsonObject whole && whole.ContainsKey(sibling) ? whole[content.Name] : null;
    }

    /// <summary>The state as an object of a type. Throws whatever the serializer throws.</summary>
    public static object? Deserialize(RaftStateRecord record, Type type) =>
        Readers
            .GetOrAdd(type, static type =>
                MethodInvoker.Create(
                    typeof(RaftStateRecord).GetMethod(nameof(RaftStateRecord.GetState))!.MakeGenericMethod(type)
                )
            )
            .Invoke(record);

    /// <summary>Any value of the application, shown as states are. Throws whatever its properties throw.</summary>
    public static JsonElement Of(object value) => JsonSerializer.SerializeToElement(value, Options);

    /// <summary>Options that also read JSON, and turn grain ids into references.</summary>
    public static JsonSerializerOptions OptionsToRead(Func<string, Type, IAddressable> findGrain)
    {
        var options = new JsonSerializerOptions(Options);
        options.Converters.Insert(0, new GrainConverter(findGrain));
        return options;
    }

    /// <summary>The states of a grain class: those with <c>[PersistentState]</c>, and that of its base class.</summary>
    public static IEnumerable<DeclaredState> FindDeclared(Type? grain) =>
        grain is null ? [] : Declared.GetOrAdd(grain, static grain => [.. Reflect(grain)]);

    public static JsonElement? TryParse(ReadOnlyMemory<byte> payload)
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

    private static bool OmitsItsType(ReadOnlySpan<byte> binary) =>
        binary is [var first, ..]
        && new Tag(first) is { WireType: WireType.TagDelimited, SchemaType: SchemaType.Expected };

    // A serializer may have a policy for names. Without the member, the whole is shown.
    private static JsonElement MemberOf(JsonElement whole, string name)
    {
        if (whole.ValueKind is not JsonValueKind.Object)
        {
            return whole;
        }

        foreach (var member in whole.EnumerateObject())
        {
            if (member.Name.Replace("_", "").Equals(name, StringComparison.OrdinalIgnoreCase))
            {
                return member.Value;
            }
        }

        return whole;
    }

    private static IEnumerable<DeclaredState> Reflect(Type grain)
    {
        const string Default = ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;
        var declared =
            from parameter in grain.GetConstructors(Members).SelectMany(one => one.GetParameters())
            let attribute = parameter.GetCustomAttribute<PersistentStateAttribute>()
            where attribute is not null && parameter.ParameterType.IsGenericType
            select new DeclaredState(
                string.IsNullOrEmpty(attribute.StateName) ? parameter.Name! : attribute.StateName,
                string.IsNullOrEmpty(attribute.StorageName) ? Default : attribute.StorageName,
                parameter.ParameterType.GenericTypeArguments[0]
            );
        var provider = grain.GetCustomAttribute<StorageProviderAttribute>()?.ProviderName ?? Default;
        return declared.Concat(FindInherited(grain) is { } state ? [new("state", provider, state)] : []).Distinct();

        static Type? FindInherited(Type? type)
        {
            if (type is null)
            {
                return null;
            }

            if (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Grain<>))
            {
                return type.GenericTypeArguments[0];
            }

            return FindInherited(type.BaseType);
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
                    var field = member as FieldInfo;
                    var property = member as PropertyInfo;
                    var added = info.CreateJsonPropertyInfo(field?.FieldType ?? property!.PropertyType, member.Name);
                    added.Get = field is null ? property!.GetValue : field.GetValue;
                    added.AttributeProvider = member;
                    info.Properties.Add(added);
                }
            }
        }
    }

    // Orleans also fills members that have no public setter.
    private static void AddSetters(JsonTypeInfo info)
    {
        if (info.Kind is not JsonTypeInfoKind.Object)
        {
            return;
        }

        foreach (var shown in info.Properties)
        {
            var property = shown.AttributeProvider as PropertyInfo;
            var field =
                shown.AttributeProvider as FieldInfo
                ?? property?.DeclaringType!.GetField($"<{property.Name}>k__BackingField", Members);
            var set = shown.Set;
            if (set is null && property?.SetMethod is not null)
            {
                set = property.SetValue;
            }
            else if (set is null && field is not null)
            {
                set = field.SetValue;
            }

            if (shown.Get is { } get && set is not null)
            {
                var keepsComparer = shown.PropertyType.IsAssignableTo(typeof(System.Collections.IEnumerable));
                shown.Set = keepsComparer ? (owner, value) => set(owner, WithComparerOf(get(owner), value)) : set;
            }
        }
    }

    // JSON has no comparer, so a collection keeps the one that the state's constructor has given it.
    private static object? WithComparerOf(object? initial, object? value) =>
        initial?.GetType() is { IsGenericType: true } type
        && type == value?.GetType()
        && WithComparers.Contains(type.GetGenericTypeDefinition())
            ? Activator.CreateInstance(type, value, type.GetProperty("Comparer")!.GetValue(initial))
            : value;

    /// <summary>A reference to a grain is the grain's id.</summary>
    private sealed class GrainConverter(Func<string, Type, IAddressable>? findGrain) : JsonConverter<IAddressable>
    {
        public override bool CanConvert(Type typeToConvert) => typeToConvert.IsAssignableTo(typeof(IAddressable));

        public override IAddressable Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) =>
            findGrain?.Invoke(reader.GetString()!, typeToConvert)
            ?? throw new NotSupportedException("These options only write JSON.");

        public override void Write(Utf8JsonWriter writer, IAddressable value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.GetGrainId().ToString());
    }
}
