using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.IO.Hashing;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Raft.Storage.States;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.Session;
using Orleans.Serialization.TypeSystem;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// The rules of Orleans' binary serializer: those of its code generator, and of its codecs for collections.
/// </summary>
internal sealed class BinaryContract(IGrainStorageSerializer serializer, StateShapes shapes, IServiceProvider services)
    : Contract(serializer, shapes)
{
    private const string GeneratedNamespace = "OrleansCodeGen";

    // No hand-written [Id] is this large, and nearly every generated one is.
    private const uint FirstHashedId = 1 << 16;

    private static readonly Type[] Lists =
    [
        typeof(List<>),
        typeof(IList<>),
        typeof(IReadOnlyList<>),
        typeof(ICollection<>),
        typeof(IReadOnlyCollection<>),
        typeof(IEnumerable<>),
        typeof(Collection<>),
        typeof(Queue<>),
        typeof(Memory<>),
        typeof(ReadOnlyMemory<>),
        typeof(ArraySegment<>),
    ];

    private static readonly Type[] Sets = [typeof(HashSet<>), typeof(ISet<>), typeof(IReadOnlySet<>)];
    private static readonly Type[] Maps =
    [
        typeof(Dictionary<,>),
        typeof(IDictionary<,>),
        typeof(IReadOnlyDictionary<,>),
    ];

    // A member that is declared as an interface may hold one of these, and each is stored in its own way.
    private static readonly Type[] Collections =
    [
        typeof(HashSet<>),
        typeof(SortedSet<>),
        typeof(ReadOnlyCollection<>),
        typeof(ImmutableArray<>),
        typeof(ImmutableList<>),
        typeof(ImmutableHashSet<>),
        typeof(ImmutableSortedSet<>),
        typeof(SortedList<,>),
        typeof(SortedDictionary<,>),
        typeof(ReadOnlyDictionary<,>),
        typeof(ConcurrentDictionary<,>),
        typeof(ImmutableDictionary<,>),
        typeof(ImmutableSortedDictionary<,>),
    ];

    private readonly TypeManifestOptions _manifest = services.GetRequiredService<IOptions<TypeManifestOptions>>().Value;
    private readonly CodecProvider _codecs = services.GetRequiredService<CodecProvider>();
    private readonly TypeConverter _names = services.GetRequiredService<TypeConverter>();

    /// <inheritdoc/>
    public override IPayloadFormat Format { get; } =
        new BinaryPayloads(services.GetRequiredService<SerializerSessionPool>());

    /// <inheritdoc/>
    protected override string HowToStore => "Give it an [Id(…)] that its class has never used.";

    // The classes for which the generator has written a codec, the generic ones without their arguments.
    private HashSet<Type> Generated =>
        field ??= [
            .. from codec in _manifest.Serializers
            where codec.Namespace?.StartsWith(GeneratedNamespace, StringComparison.Ordinal) is true
            from implemented in codec.GetInterfaces()
            where implemented.Name == "IFieldCodec`1"
            select DefinitionOf(implemented.GenericTypeArguments[0]),
        ];

    // The types for which the application has a surrogate, which may be types of .NET.
    private HashSet<Type> Converted =>
        field ??= [
            .. from converter in _manifest.Converters
            where StateShapes.MayBeStored(converter)
            from implemented in converter.GetInterfaces()
            where implemented.Name == "IConverter`2"
            select DefinitionOf(implemented.GenericTypeArguments[0]),
        ];

    /// <inheritdoc/>
    protected override Type? Resolve(string name) => _names.TryParse(name, out var type) ? type : null;

    /// <inheritdoc/>
    protected override object?[]? ArgumentsOf(ConstructorInfo constructor) =>
        constructor is { IsPublic: true, DeclaringType.IsValueType: false } && constructor.GetParameters() is []
            ? []
            : null;

    /// <inheritdoc/>
    protected override TypeLayout Describe(Type type)
    {
        var definition = DefinitionOf(type);
        var arguments = type.GenericTypeArguments;
        var name = type.IsInterface ? _names.Format(type) : null;
        return type switch
        {
            _ when (IsPlain(type) && !Converted.Contains(type))
                    || (
                        arguments is [var only]
                        && only == typeof(byte)
                        && type.IsValueType
                        && Lists.Contains(definition)
                    ) => TypeLayout.Plain with
            {
                IsExact = true,
            },
            { IsArray: true } => Built(
                type.IsSZArray ? TypeLayout.List : $"array of rank {type.GetArrayRank()}",
                Part("0:1[]", type.GetElementType()!)
            ),
            _ when Lists.Contains(definition) => Built(TypeLayout.List, Part("0:1[]", arguments[0])),
            _ when Sets.Contains(definition) => Built(TypeLayout.Set, Part("0:2[]", arguments[0])),
            _ when Maps.Contains(definition) => Built(
                TypeLayout.Map,
                Part("0:2{key}", arguments[0]),
                Part("0:2{value}", arguments[1])
            ),
            _ when definition == typeof(Stack<>) => Built(definition.Name, Part("0:1[]", arguments[0])),
            _ when definition == typeof(KeyValuePair<,>) => Built(
                definition.Name,
                Part("0:0", arguments[0]),
                Part("0:1", arguments[1])
            ),
            _ when type.IsAssignableTo(typeof(ITuple)) && !StateComparison.IsOfApplication(type) => Built(
                "tuple",
                [.. arguments.Select((one, at) => Part($"0:{at + 1}", one))]
            ),
            _ when Generated.Contains(definition) => ClassOf(type) with { Subclasses = SubclassesOf(type) },
            _ when type == typeof(object) || (type.IsAbstract && StateComparison.IsOfApplication(type)) => new(
                TypeLayout.Any
            )
            {
                Subclasses = SubclassesOf(type),
                IsExact = type != typeof(object) && !HasGenericSubclass(type),
            },
            _ when SurrogateOf(type) is { } surrogate && Generated.Contains(DefinitionOf(surrogate)) =>
                StateComparison.IsOfApplication(type) || Converted.Contains(definition)
                    ? ClassOf(surrogate) with
                    {
                        IsExact = false,
                        Faults = [],
                    }
                    : ClassOf(surrogate) with
                    {
                        Form = definition.Name,

                        // Only a value shows whether the surrogate keeps its comparer.
                        IsExact = type.GetProperty("Comparer") is null && type.GetProperty("KeyComparer") is null,
                    },
            { IsInterface: true } => new(definition.Name)
            {
                StoredName = name,
                Subclasses = CollectionsOf(type),
                IsExact = definition == typeof(IComparer<>) || definition == typeof(IEqualityComparer<>),
            },
            _ => ConvertedOf(type),
        };

        // A member that is declared as an interface has the name of the collection in it, and so that of its elements.
        TypeLayout Built(string form, params MemberLayout[] parts) =>
            new(form)
            {
                Members = parts,
                StoredName = name,
                Subclasses = CollectionsOf(type),
                IsExact = true,
            };
    }

    private static Type DefinitionOf(Type type) => type.IsGenericType ? type.GetGenericTypeDefinition() : type;

    private static string Canonical(string name) =>
        name.TrimStart('_') is [var first, .. var rest] ? $"{char.ToLowerInvariant(first)}{rest}" : "";

    private Type? SurrogateOf(Type type)
    {
        for (var codec = _codecs.TryGetCodec(type)?.GetType(); codec is not null; codec = codec.BaseType)
        {
            if (codec.Name.Contains("SurrogateCodec`", StringComparison.Ordinal))
            {
                return codec.GenericTypeArguments[1];
            }
        }

        return null;
    }

    private bool HasGenericSubclass(Type type) =>
        !type.IsSealed
        && Generated.Any(one =>
            one.IsGenericTypeDefinition
            && one != DefinitionOf(type)
            && StateComparison.IsOfApplication(one)
            && (
                one.GetInterfaces().Any(implemented => DefinitionOf(implemented) == DefinitionOf(type))
                || DeclaredStates.BasesOf(one).Any(parent => DefinitionOf(parent) == DefinitionOf(type))
            )
        );

    // Plain elements can't change without the name of the interface.
    private SortedDictionary<string, string>? CollectionsOf(Type type) =>
        SubclassesOf(
            from definition in type.IsInterface
            && type.GenericTypeArguments.Any(static one => one.IsEnum || !IsPlain(one))
                ? Collections
                : []
            where definition.GetGenericArguments().Length == type.GenericTypeArguments.Length
            let collection = definition.MakeGenericType(type.GenericTypeArguments)
            where collection.IsAssignableTo(type)
            select (_names.Format(collection), collection)
        );

    private SortedDictionary<string, string>? SubclassesOf(Type type) =>
        SubclassesOf(
            from one in (type.IsSealed ? [] : Generated)
                .Concat(Shapes.GenericSubclassesOf(type))
                .Concat(Shapes.EnumsIn(type))
            where
                one != type
                && one is { IsAbstract: false, IsGenericTypeDefinition: false }
                && one.IsAssignableTo(type)
                && StateShapes.MayBeStored(one)
            let name = StoredNameOf(one)
            where name is not null
            select (TypeLayout.WithoutArguments(name), one)
        );

    /// <inheritdoc/>
    protected override string? StoredNameOf(Type type)
    {
        foreach (var (id, known) in _manifest.WellKnownTypeIds)
        {
            if (known == type)
            {
                return $"#{id}";
            }
        }

        try
        {
            return _names.Format(type);
        }
        catch (InvalidOperationException)
        {
            // Orleans does not allow the name, so no state has it.
            return null;
        }
    }

    // The sections of the base classes come first.
    private TypeLayout ClassOf(Type type)
    {
        var members = new List<StoredMember>();
        var section = 0;
        var hasNamedKeys = false;
        var beginsWithParameters = false;
        TypeLayout? inherited = null;
        foreach (
            var level in DeclaredStates
                .BasesOf(type)
                .Where(static one => one != typeof(object) && one != typeof(ValueType))
                .Where(static one => !one.IsDefined(typeof(SerializerTransparentAttribute), inherit: false))
                .Reverse()
                .Append(type)
        )
        {
            if (Generated.Contains(DefinitionOf(level)))
            {
                var parameters = ParametersOf(level);
                var isHashed = HasHashedIds(level);
                members.AddRange(MembersOf(level, section, parameters, isHashed));
                beginsWithParameters = section == 0 && parameters is not null;
                hasNamedKeys |= isHashed;
                section += parameters is null ? 1 : 2;
            }
            else
            {
                // A base class without a generated codec writes one section, with all that it has.
                inherited = StateComparison.IsOfApplication(level) ? null : Describe(level);
                section = 1;
            }
        }

        var layout = ObjectOf(type, members);
        return layout with
        {
            Members = [.. inherited?.AllMembers ?? [], .. layout.AllMembers],
            MoreSections = section - 1,
            BeginsWithParameters = beginsWithParameters,
            HasNamedKeys = hasNamedKeys,
            IsExact = layout.IsExact && !HasGenericSubclass(type),
        };
    }

    // Null if the class has no section for parameters. The compiler puts a primary constructor first.
    private static ParameterInfo[]? ParametersOf(Type level)
    {
        var isRecord = level.GetMethod("PrintMembers", StateComparison.Own) is not null;
        var isIncluded = level
            .CustomAttributes.Where(static one => one.AttributeType == typeof(GenerateSerializerAttribute))
            .SelectMany(static one => one.NamedArguments)
            .Where(static one =>
                one.MemberName == nameof(GenerateSerializerAttribute.IncludePrimaryConstructorParameters)
            )
            .Select(static one => (bool?)one.TypedValue.Value)
            .FirstOrDefault();
        if (!(isIncluded ?? isRecord))
        {
            return null;
        }

        var constructors = level
            .GetConstructors(StateComparison.Own)
            .OrderBy(static one => one.MetadataToken)
            .Where(static one => !one.IsDefined(typeof(CompilerGeneratedAttribute)));
        var primary = constructors.FirstOrDefault(one => isRecord || one.GetCustomAttributes().Any(ChoosesConstructor));
        return primary?.GetParameters() ?? [];

        static bool ChoosesConstructor(Attribute attribute) =>
            attribute.GetType().Name is "OrleansConstructorAttribute" or "ActivatorUtilitiesConstructorAttribute";
    }

    // The option may be set for the whole project, which leaves no attribute. So the generated codec is asked.
    private bool HasHashedIds(Type level)
    {
        if (
            level.GetMembers(StateComparison.Own).Any(static one => one.IsDefined(typeof(IdAttribute)))
            || !StateComparison.IsOfApplication(level)
        )
        {
            return false;
        }

        try
        {
            var blank = TypedSerializer.For(level, Serializer).Write(RuntimeHelpers.GetUninitializedObject(level));
            return Format
                .Parse(blank)
                .Parts!.Exists(static one => uint.Parse(one.Key.Split(':')[1], provider: null) >= FirstHashedId);
        }
        catch (Exception)
        {
            // The class is abstract, or one of its getters needs a value.
            return level.GetCustomAttribute<GenerateSerializerAttribute>()?.GenerateFieldIds
                is GenerateFieldIds.PublicProperties;
        }
    }

    private static IEnumerable<StoredMember> MembersOf(
        Type level,
        int section,
        ParameterInfo[]? parameters,
        bool isHashed
    )
    {
        var omits = level.IsDefined(typeof(OmitDefaultMemberValuesAttribute), inherit: false);
        var fields = level
            .GetFields(StateComparison.Own)
            .ToLookup(static one => Canonical(StateComparison.NameOf(one)));
        var body = parameters is null ? section : section + 1;
        var members = new List<StoredMember>();
        foreach (
            var field in fields
                .SelectMany(static one => one)
                .Where(static one => !one.IsDefined(typeof(NonSerializedAttribute)))
        )
        {
            Add(field, body, field.GetCustomAttribute<IdAttribute>()?.Id);
        }

        foreach (
            var property in level
                .GetProperties(StateComparison.Own)
                .Where(static one => one.GetMethod is { IsAbstract: false })
        )
        {
            var backing = fields[Canonical(property.Name)]
                .FirstOrDefault(one => one.FieldType == property.PropertyType);
            var parameter = parameters?.FirstOrDefault(one =>
                Canonical(one.Name!) == Canonical(property.Name) && one.ParameterType == property.PropertyType
            );
            if (isHashed)
            {
                Add(
                    property,
                    parameter is null ? body : section,
                    property.CanWrite || backing is not null ? HashOf(property) : null
                );
            }
            else if (property.GetCustomAttribute<IdAttribute>(inherit: false) is { } id)
            {
                Add(property, body, id.Id);
            }
            else if (parameter is not null && backing?.IsDefined(typeof(IdAttribute)) is not true)
            {
                Add(property, section, parameter.GetCustomAttribute<IdAttribute>()?.Id ?? (uint)parameter.Position);
            }
        }

        return members.DistinctBy(static one => one.Key).OrderBy(static one => (one.Key.Length, one.Key));

        void Add(MemberInfo member, int at, uint? number)
        {
            if (number is { } key)
            {
                members.Add(new(member, BinaryPayloads.KeyOf(at, key)) { OmitsDefault = omits });
            }
        }
    }

    // The generator hashes the property's type, as its source spells it, and its name.
    private static uint HashOf(PropertyInfo property)
    {
        property = DefinitionOf(property.DeclaringType!).GetProperty(property.Name, StateComparison.Own)!;
        var type = SourceText.Of(new NullabilityInfoContext().Create(property));
        return BinaryPrimitives.ReadUInt32LittleEndian(
            XxHash32.Hash(Encoding.Unicode.GetBytes($"{type}%{Canonical(property.Name)}"))
        );
    }
}
