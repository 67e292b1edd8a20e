using System.Collections.Concurrent;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace Orleans.Raft.Admin;

/// <summary>What a class says about a node of a state's JSON, whichever serializer reads that JSON.</summary>
/// <remarks>
/// A serializer of JSON may rename members, so a name is matched without regard to case and separators. What is not
/// matched has no shape, and is left as it is.
/// </remarks>
internal sealed class JsonShape
{
    private static readonly ConcurrentDictionary<Type, JsonShape?> Known = new();

    private readonly Dictionary<string, JsonPropertyInfo> _members = new(StringComparer.OrdinalIgnoreCase);
    private readonly Dictionary<string, JsonPropertyInfo> _exact = [];

    private JsonShape(JsonTypeInfo info)
    {
        Info = info;
        foreach (var member in info.Properties)
        {
            _exact.Add(member.Name, member);
            _members.TryAdd(WithoutSeparators(member.Name), member);
        }

        IsSet = info.Type.GetInterfaces().Append(info.Type).Any(IsSetInterface);
    }

    public JsonTypeInfo Info { get; }

    public bool IsSet { get; }

    /// <summary>Visits the nodes that have a shape, the inner ones first. The visitor may return a replacement.</summary>
    public static JsonNode? Walk(JsonNode? node, Type type, Func<JsonNode, JsonShape, JsonNode> visit)
    {
        if (node is null || Of(type)?.Of(node) is not { } shape)
        {
            return node;
        }

        if (shape.Info.Kind is JsonTypeInfoKind.Enumerable && JsonInput.Unwrap(node) is JsonArray items)
        {
            for (var at = 0; at < items.Count; at++)
            {
                var visited = Walk(items[at], shape.Info.ElementType!, visit);
                if (visited != items[at])
                {
                    items[at] = visited;
                }
            }
        }
        else if (node is JsonObject members)
        {
            for (var at = 0; at < members.Count; at++)
            {
                var (name, value) = members.GetAt(at);
                var visited = shape.TypeOf(name) is { } inner ? Walk(value, inner, visit) : value;
                if (visited != value)
                {
                    members.SetAt(at, visited);
                }
            }
        }

        return visit(node, shape);
    }

    /// <summary>Whether a member has an attribute. Both libraries of JSON use the same names for theirs.</summary>
    public static bool Has(JsonPropertyInfo member, string attribute) =>
        member.AttributeProvider?.GetCustomAttributes(inherit: true).Any(one => one.GetType().Name == attribute)
            is true;

    public static bool IsReadOnly(JsonPropertyInfo member) => member is { Set: null, AssociatedParameter: null };

    /// <summary>
    /// Whether a member only follows from the others that an object has. A view of a private field does not count, nor
    /// does any member while a private one is missing: a person who gives it a value means that value to be stored.
    /// </summary>
    public bool IsComputed(string name, JsonObject owner)
    {
        if (MemberOf(name) is not { } member || !IsReadOnly(member))
        {
            return false;
        }

        var isView = Info
            .Type.GetFields(BindingFlags.Instance | BindingFlags.NonPublic)
            .Any(field =>
                WithoutSeparators(field.Name).Equals(WithoutSeparators(member.Name), StringComparison.OrdinalIgnoreCase)
            );
        return !isView && Info.Properties.Where(IsPrivate).All(one => owner.ContainsKey(one.Name));
    }

    public JsonPropertyInfo? MemberOf(string name) =>
        _exact.GetValueOrDefault(name) ?? _members.GetValueOrDefault(WithoutSeparators(name));

    private static JsonShape? Of(Type type) => Known.GetOrAdd(Nullable.GetUnderlyingType(type) ?? type, Create);

    private static JsonShape? Create(Type type)
    {
        try
        {
            return new(StateJson.Options.GetTypeInfo(type));
        }
        catch (Exception exception) when (exception is InvalidOperationException or NotSupportedException)
        {
            // The provider's serializer may store a class that System.Text.Json can't describe.
            return null;
        }
    }

    private static bool IsSetInterface(Type type) =>
        type.IsGenericType
        && (
            type.GetGenericTypeDefinition() == typeof(ISet<>)
            || type.GetGenericTypeDefinition() == typeof(IReadOnlySet<>)
            || type.GetGenericTypeDefinition() == typeof(System.Collections.Immutable.IImmutableSet<>)
        );

    private static bool IsPrivate(JsonPropertyInfo member) =>
        member.AttributeProvider is FieldInfo { IsPublic: false } or PropertyInfo { GetMethod.IsPublic: false };

    private static string WithoutSeparators(string name) => name.Replace("_", "").Replace("-", "");

    // The shape of the derived class that a node names.
    private JsonShape? Of(JsonNode node)
    {
        if (Info.PolymorphismOptions is not { } derived || node is not JsonObject members)
        {
            return this;
        }

        var named = members[derived.TypeDiscriminatorPropertyName]?.ToString();
        var found = derived.DerivedTypes.FirstOrDefault(one =>
            named is not null && $"{one.TypeDiscriminator}" == named
        );
        return found.DerivedType is null ? this : Of(found.DerivedType);
    }

    // Null for a member that is unknown, or has a form of its own.
    private Type? TypeOf(string name)
    {
        if (Info.Kind is JsonTypeInfoKind.Dictionary)
        {
            return name is "$id" or "$type" or "$ref" ? null : Info.ElementType;
        }

        return MemberOf(name) is { } member && !Converted.Contains(member) ? member.PropertyType : null;
    }

    private HashSet<JsonPropertyInfo> Converted =>
        field ??= [.. Info.Properties.Where(static member => Has(member, "JsonConverterAttribute"))];
}
