using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Takes state classes apart by reflection, and builds objects of them. A type is simple, a collection, an object with
/// members, or opaque. A dictionary is a collection of objects with a key and a value.
/// </summary>
/// <param name="assemblies">Where subclasses are looked for, besides the assembly of their base.</param>
/// <param name="transient">Members that are not meant to be stored.</param>
internal sealed class StateShapes(IReadOnlyCollection<Assembly> assemblies, ICollection<string> transient)
{
    // The types of the values that constructors take from the clock or from chance.
    private static readonly Type[] Volatile =
    [
        typeof(string),
        typeof(Guid),
        typeof(long),
        typeof(DateTime),
        typeof(DateTimeOffset),
        typeof(DateOnly),
        typeof(TimeOnly),
    ];

    private readonly ConcurrentDictionary<Type, FieldInfo[]> _fields = new();
    private readonly ConcurrentDictionary<Type, Type[]> _classes = new();
    private readonly ConcurrentDictionary<Assembly, Type[]> _types = new();
    private readonly ConcurrentDictionary<Type, Func<object[], object>?> _factories = new();

    public static string NameOf(Type type) => $"{type}".Replace('+', '.');

    /// <summary>The type of a collection's elements; null for any other type.</summary>
    public static Type? ElementOf(Type type) =>
        type != typeof(string)
        && type.GetInterfaces()
            .Append(type)
            .Where(static one => one.IsGenericType && one.GetGenericTypeDefinition() == typeof(IEnumerable<>))
            .ToList()
            is [var only]
        && (!StateComparison.IsOfApplication(type) || type.IsArray || type.IsAssignableTo(typeof(ICollection)))
            ? only.GenericTypeArguments[0]
            : null;

    /// <summary>The members of an object, with those of its bases; null if the type is no object.</summary>
    public FieldInfo[]? FieldsOf(Type type) => IsObject(type) ? _fields.GetOrAdd(type, FindFields) : null;

    /// <summary>The classes whose objects a member of a type can hold, as far as they can be found and created.</summary>
    public Type[] ClassesOf(Type type) => IsObject(type) ? _classes.GetOrAdd(type, FindClasses) : [];

    /// <summary>A collection with some elements; null if there is no known way to create one of that type.</summary>
    public object? CreateCollection(Type type, params object[] elements) =>
        _factories.GetOrAdd(type, FindFactory)?.Invoke(elements);

    /// <summary>
    /// An object whose texts, times and collections are empty, whatever its constructor has given them. So it is the
    /// same in every process, and its computed properties meet no null.
    /// </summary>
    /// <param name="type">A result of <see cref="ClassesOf"/>.</param>
    /// <param name="depth">How many levels of members are emptied; 0 leaves the object as it is constructed.</param>
    public object CreateBlank(Type type, int depth)
    {
        var created = type.GetConstructor(StateComparison.Own, []) is { } constructor
            ? constructor.Invoke(null)
            : RuntimeHelpers.GetUninitializedObject(type);
        foreach (var field in depth == 0 ? [] : FieldsOf(type)!)
        {
            var member = field.FieldType;
            if (Volatile.Contains(Nullable.GetUnderlyingType(member) ?? member))
            {
                field.SetValue(created, member == typeof(string) ? "" : null);
            }
            else if (ElementOf(member) is not null)
            {
                field.SetValue(created, CreateCollection(member) ?? field.GetValue(created));
            }
            else if (depth > 1 && !member.IsAbstract && ClassesOf(member).Contains(member))
            {
                field.SetValue(created, CreateBlank(member, depth - 1));
            }
        }

        return created;
    }

    // This product's own classes keep their stored forms readable by themselves.
    private static bool IsObject(Type type) =>
        type.IsAssignableTo(typeof(ITuple))
        || (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>))
        || (
            StateComparison.IsOfApplication(type)
            && type.Assembly != typeof(RecentCalls).Assembly
            && type is { IsEnum: false, IsArray: false, IsPointer: false }
            && !type.IsAssignableTo(typeof(Delegate))
            && !type.IsAssignableTo(typeof(IAddressable))
            && ElementOf(type) is null
        );

    private static Func<object[], object>? FindFactory(Type type)
    {
        var element = ElementOf(type)!;
        if (type.IsArray)
        {
            return type.IsSZArray ? ToArray : null;
        }

        Type[] usual =
            element.IsGenericType && element.GetGenericTypeDefinition() == typeof(KeyValuePair<,>)
                ?
                [
                    typeof(Dictionary<,>).MakeGenericType(element.GenericTypeArguments),
                    typeof(List<>).MakeGenericType(element),
                ]
                : [typeof(List<>).MakeGenericType(element), typeof(HashSet<>).MakeGenericType(element)];
        var concrete = Array.Find(usual, type.IsAssignableFrom) ?? type;
        var sequence = typeof(IEnumerable<>).MakeGenericType(element);

        // An immutable collection, or its interface, is created by a static class of the same name.
        var name = type.Name.Split('`')[0];
        var createRange = type
            .Assembly.GetType(
                $"System.Collections.Immutable.{(name == "IImmutableSet" ? "ImmutableHashSet" : type.IsInterface ? name[1..] : name)}"
            )
            ?.GetMethods()
            .FirstOrDefault(static one => one.Name == "CreateRange" && one.GetParameters().Length == 1)
            ?.MakeGenericMethod(type.GenericTypeArguments);
        var adding = typeof(ICollection<>).MakeGenericType(element);
        return createRange is not null ? elements => createRange.Invoke(null, [ToArray(elements)])!
            : concrete.IsAbstract ? null
            : concrete.GetConstructor([sequence]) is { } filled ? elements => filled.Invoke([ToArray(elements)])
            : concrete.GetConstructor([]) is { } empty && concrete.IsAssignableTo(adding)
                ? elements => Fill(empty, elements)
            : null;

        object ToArray(object[] elements)
        {
            var array = Array.CreateInstance(element, elements.Length);
            elements.CopyTo(array, 0);
            return array;
        }

        object Fill(ConstructorInfo empty, object[] elements)
        {
            var created = empty.Invoke(null);
            Array.ForEach(elements, one => adding.GetMethod(nameof(IList.Add))!.Invoke(created, [one]));
            return created;
        }
    }

    private static Type[] FindTypes(Assembly assembly)
    {
        try
        {
            return assembly.GetTypes();
        }
        catch (ReflectionTypeLoadException partial)
        {
            return [.. partial.Types.OfType<Type>()];
        }
    }

    private FieldInfo[] FindFields(Type type) =>
        [
            .. type.BaseType is { } parent ? FieldsOf(parent) ?? [] : [],
            .. type.GetFields(StateComparison.Own)
                .Where(field =>
                    !SampleStateBuilder.IsIgnored(field) && !transient.Contains(StateComparison.FullNameOf(field))
                )
                .OrderBy(static field => field.Name, StringComparer.Ordinal),
        ];

    private Type[] FindClasses(Type type) =>
        [
            .. (
                type.IsSealed || !StateComparison.IsOfApplication(type)
                    ? []
                    : assemblies.Append(type.Assembly).Distinct()
            )
                .SelectMany(assembly => _types.GetOrAdd(assembly, FindTypes))
                .Where(one => one != type && one.IsAssignableTo(type))
                .OrderBy(static one => one.FullName, StringComparer.Ordinal)
                .Prepend(type)
                .Where(static one =>
                    one is { IsAbstract: false, ContainsGenericParameters: false }
                    && IsObject(one)
                    && !SampleStateBuilder.OwnsResources(one)
                ),
        ];
}
