using System.CodeDom.Compiler;
using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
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
    private const int MaxTypes = 1000;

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
    public static Type? ElementOf(Type type)
    {
        var sequences = type.GetInterfaces()
            .Append(type)
            .Where(static one => one.IsGenericType && one.GetGenericTypeDefinition() == typeof(IEnumerable<>))
            .ToList();
        if (type == typeof(string) || sequences.Count != 1)
        {
            return null;
        }

        var isCollection =
            !StateComparison.IsOfApplication(type) || type.IsArray || type.IsAssignableTo(typeof(ICollection));
        return isCollection ? sequences[0].GenericTypeArguments[0] : null;
    }

    /// <summary>The members of an object, with those of its bases; null if the type is no object.</summary>
    public FieldInfo[]? FieldsOf(Type type) => IsObject(type) ? _fields.GetOrAdd(type, FindFields) : null;

    /// <summary>
    /// The same, and for a collection of the application the members that it has besides its elements.
    /// </summary>
    public FieldInfo[]? DeclaredFieldsOf(Type type) =>
        !type.IsArray && MayBeStored(type) && ElementOf(type) is not null
            ? _fields.GetOrAdd(type, FindFields)
            : FieldsOf(type);

    /// <summary>
    /// The classes whose objects a member of a type can hold, as far as they can be found and created.
    /// </summary>
    public Type[] ClassesOf(Type type) => IsObject(type) ? _classes.GetOrAdd(type, FindClasses) : [];

    /// <summary>
    /// The subclasses of a class or an interface. For <c>object</c>, all classes that Orleans can serialize.
    /// </summary>
    public IEnumerable<Type> SubclassesOf(Type type) =>
        type == typeof(object)
            ? assemblies
                .SelectMany(assembly => _types.GetOrAdd(assembly, FindTypes))
                .Where(static one =>
                    one is { IsAbstract: false, ContainsGenericParameters: false }
                    && one.IsDefined(typeof(GenerateSerializerAttribute))
                    && MayBeStored(one)
                )
            : ClassesOf(type).Where(one => one != type);

    /// <summary>
    /// The generic subclasses that Orleans can serialize, each with the type's own arguments, or with the widest ones.
    /// </summary>
    public IEnumerable<Type> GenericSubclassesOf(Type type) =>
        from definition in type.IsSealed ? [] : assemblies.SelectMany(one => _types.GetOrAdd(one, FindTypes))
        where
            definition is { IsGenericTypeDefinition: true, IsAbstract: false }
            && definition.IsDefined(typeof(GenerateSerializerAttribute))
            && MayBeStored(definition)
        let widest = Array.ConvertAll(definition.GetGenericArguments(), WidestFor)
        let closed = new[] { type.GenericTypeArguments, widest }
            .Select(arguments => TryClose(definition, arguments))
            .FirstOrDefault(type.IsAssignableFrom)
        where closed is not null && closed != type
        select closed;

    /// <summary>The application's enums, which need no attribute, if a member of a type can hold them.</summary>
    public IEnumerable<Type> EnumsIn(Type type) =>
        from assembly in type == typeof(object) ? assemblies : []
        from one in _types.GetOrAdd(assembly, FindTypes)
        where one is { IsEnum: true, ContainsGenericParameters: false }
        select one;

    /// <summary>False for what the generator adds to an application, and for exceptions.</summary>
    public static bool MayBeStored(Type type) =>
        StateComparison.IsOfApplication(type)
        && !type.IsAssignableTo(typeof(Exception))
        && !type.IsAssignableTo(typeof(Serialization.Invocation.IInvokable))
        && !OwnAssemblies.Contains(type.Assembly);

    /// <summary>Whether a type is of a library that does not know Orleans, or a tool or F# has generated its members.</summary>
    public static bool IsOfLibrary(Type type) =>
        !Array.Exists(type.Assembly.GetReferencedAssemblies(), static one =>
            $"{one.Name}".StartsWith(nameof(Orleans), StringComparison.Ordinal)
        )
        || DeclaredStates
            .BasesOf(type)
            .Prepend(type)
            .SelectMany(static one => one.CustomAttributes)
            .Any(static one => one.AttributeType.Name is "CompilationMappingAttribute")
        || Array.Exists(type.GetProperties(StateComparison.Own), static one =>
            one.IsDefined(typeof(GeneratedCodeAttribute))
        );

    /// <summary>False if an attribute or an option says that a field is transient.</summary>
    public bool IsMeantToBeStored(FieldInfo field) =>
        !IsIgnored(field) && !transient.Contains(StateComparison.FullNameOf(field));

    /// <summary>The members in a state that an attribute excludes.</summary>
    public IEnumerable<string> IgnoredIn(Type state)
    {
        var seen = new HashSet<Type>();
        for (var open = new Queue<Type>([state]); open.TryDequeue(out var next) && seen.Count < MaxTypes; )
        {
            var fields =
                seen.Add(next) && IsObject(next)
                    ? DeclaredStates
                        .BasesOf(next)
                        .Prepend(next)
                        .SelectMany(static one => one.GetFields(StateComparison.Own))
                        .ToList()
                    : [];
            fields
                .Where(static one => !IsIgnored(one))
                .Select(static one => one.FieldType)
                .Concat(next.GenericTypeArguments)
                .Concat(next.IsArray ? [next.GetElementType()!] : [])
                .Except(seen)
                .ToList()
                .ForEach(open.Enqueue);
            foreach (var field in fields.Where(IsIgnored))
            {
                yield return StateComparison.FullNameOf(field);
            }
        }
    }

    /// <summary>The attributes of a field, with those of its property.</summary>
    public static IEnumerable<Attribute> AttributesOf(FieldInfo field)
    {
        if (!field.Name.StartsWith('<'))
        {
            return field.GetCustomAttributes();
        }

        var property = field.DeclaringType!.GetProperty(StateComparison.NameOf(field), StateComparison.Own);
        return field.GetCustomAttributes().Concat(property?.GetCustomAttributes() ?? []);
    }

    /// <summary>Whether an attribute says that a field is transient.</summary>
    public static bool IsIgnored(FieldInfo field) => AttributesOf(field).Any(Excludes);

    /// <summary>Whether an attribute says that its member is transient.</summary>
    public static bool Excludes(Attribute attribute) =>
        attribute is not JsonIgnoreAttribute { Condition: not JsonIgnoreCondition.Always }
        && attribute.GetType().Name
            is nameof(NonSerializedAttribute)
                or nameof(JsonIgnoreAttribute)
                or "IgnoreDataMemberAttribute";

    // The finalizer of an object with made-up members could throw, which would end the process.
    public static bool OwnsResources(Type type) =>
        type.IsAssignableTo(typeof(IDisposable))
        || type.IsAssignableTo(typeof(IAsyncDisposable))
        || (
            type.GetMethod("Finalize", StateComparison.Own & ~BindingFlags.DeclaredOnly, [])?.DeclaringType is { } owner
            && owner != typeof(object)
        );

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

    // This product's own classes keep their stored forms readable by themselves, except for their type arguments.
    private static bool IsObject(Type type) =>
        type.IsAssignableTo(typeof(ITuple))
        || (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>))
        || (
            StateComparison.IsOfApplication(type)
            && (type.Assembly != typeof(RecentCalls).Assembly || type.IsGenericType)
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
        var creator = type.IsInterface ? name[1..] : name;
        if (name == "IImmutableSet")
        {
            creator = "ImmutableHashSet";
        }

        var createRange = type
            .Assembly.GetType($"System.Collections.Immutable.{creator}")
            ?.GetMethods()
            .FirstOrDefault(static one => one.Name == "CreateRange" && one.GetParameters().Length == 1)
            ?.MakeGenericMethod(type.GenericTypeArguments);
        var adding = typeof(ICollection<>).MakeGenericType(element);
        if (createRange is not null)
        {
            return elements => createRange.Invoke(null, [ToArray(elements)])!;
        }

        if (concrete.IsAbstract)
        {
            return null;
        }

        if (concrete.GetConstructor([sequence]) is { } filled)
        {
            return elements => filled.Invoke([ToArray(elements)]);
        }

        if (concrete.GetConstructor([]) is { } parameterless && concrete.IsAssignableTo(adding))
        {
            return elements => Fill(parameterless, elements);
        }

        return null;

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

    private static Type WidestFor(Type parameter) =>
        parameter.GetGenericParameterConstraints() switch
        {
            [] => typeof(object),
            [var first, ..] => first == typeof(ValueType) ? typeof(int) : first,
        };

    private static Type? TryClose(Type definition, Type[] arguments)
    {
        try
        {
            return
                arguments.Length == definition.GetGenericArguments().Length
                && definition.MakeGenericType(arguments) is { ContainsGenericParameters: false } closed
                ? closed
                : null;
        }
        catch (ArgumentException)
        {
            // They do not meet its constraints.
            return null;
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
            .. type.BaseType is { } parent ? DeclaredFieldsOf(parent) ?? [] : [],
            .. type.GetFields(StateComparison.Own)
                .Where(IsMeantToBeStored)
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
                    && !OwnsResources(one)
                ),
        ];
}
