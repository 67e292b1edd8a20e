using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Releases;

/// <summary>What the two JSON serializers have in common.</summary>
internal abstract class JsonContract(IGrainStorageSerializer serializer, StateShapes shapes)
    : Contract(serializer, shapes)
{
    /// <inheritdoc/>
    public override IPayloadFormat Format { get; } = new JsonPayloads();

    /// <summary>
    /// The settings inside one of Orleans' serializers, which does not show them. They are found by their type.
    /// </summary>
    protected static T? FindIn<T>(object? owner)
        where T : class =>
        (owner is null ? [] : DeclaredStates.BasesOf(owner.GetType()).Prepend(owner.GetType()))
            .SelectMany(static one => one.GetFields(StateComparison.Own))
            .Select(one => one.GetValue(owner))
            .OfType<T>()
            .FirstOrDefault();

    /// <summary>A type of .NET or Orleans. A layout lists those that are not exact, so its tag depends on this.</summary>
    protected static TypeLayout PlainOf(Type type) =>
        TypeLayout.Plain with
        {
            IsExact =
                SimpleValues.IsSimple(type) || type == typeof(byte[]) || type.IsAssignableTo(typeof(IAddressable)),
        };

    protected static string[] WithoutConstructor(Type type) =>
        [
            $"{StateShapes.NameOf(type)} can't be read, because the serializer has no constructor for it. Give it a "
                + "public one without parameters, or a [JsonConstructor] whose parameters are named like its members.",
        ];

    // A set or a dictionary loses its comparer, and a stack is read upside down.
    protected TypeLayout ListOf(Type type, Type element) =>
        new(FormOf(type, element))
        {
            Members =
            [
                Part(
                    StoredValue.Elements,
                    type.IsArray && !type.IsSZArray ? Nested(element, type.GetArrayRank() - 1) : element
                ),
            ],
        };

    // A key is a text, so an enum in it is stored by its name.
    protected TypeLayout MapOf(Type type, Type key, Type value) =>
        new(TypeLayout.Map)
        {
            Members =
            [
                new("", StoredValue.Keys, key.IsEnum ? Use(key, "by name", one => EnumOf(one, KeyOf)) : Use(key)),
                Part(StoredValue.Values, value),
            ],
        };

    /// <summary>The name of a collection whose elements, or values, are stored in another way than elsewhere.</summary>
    protected string UseWithElements(Type collection, string variant, string element) => Use(collection, variant, one =>
        {
            var layout = Describe(one);
            if (layout.Members is not [.. var keys, var values])
            {
                return layout;
            }

            return layout with
            {
                Members = [.. keys, values with { Type = element }],
            };
        });

    private static string FormOf(Type collection, Type element)
    {
        if (IsSet(collection, element))
        {
            return TypeLayout.Set;
        }

        return collection.Name.Contains("Stack", StringComparison.Ordinal) ? "stack" : TypeLayout.List;
    }

    private static Type Nested(Type element, int depth) =>
        depth == 0 ? element : Nested(element.MakeArrayType(), depth - 1);

    private static bool IsSet(Type type, Type element) =>
        type.IsAssignableTo(typeof(ISet<>).MakeGenericType(element))
        || type.IsAssignableTo(typeof(IReadOnlySet<>).MakeGenericType(element));

    // An attribute or a converter may give the value another name.
    private string KeyOf(object value)
    {
        var type = typeof(Dictionary<,>).MakeGenericType(value.GetType(), typeof(int));
        var map = (System.Collections.IDictionary)Activator.CreateInstance(type)!;
        map[value] = 1;
        return StoredOf(type, map)?.Parts is [var only] ? only.Key : $"{value}";
    }
}
