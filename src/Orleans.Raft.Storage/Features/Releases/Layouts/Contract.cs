using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Releases;

/// <summary>A member that a serializer writes and reads back.</summary>
/// <param name="Info">The field or the property.</param>
/// <param name="Key">What payloads have it under.</param>
internal sealed record StoredMember(MemberInfo Info, string Key)
{
    public Type Type => Info is FieldInfo one ? one.FieldType : ((PropertyInfo)Info).PropertyType;

    /// <summary>A converter of this member alone.</summary>
    public object? Converter { get; init; }

    /// <summary>The name of its type, if a setting of this member changes how that is stored.</summary>
    public string? Variant { get; init; }

    /// <summary>Whether a payload in which it is null can't be read.</summary>
    public bool RejectsNull { get; init; }

    /// <inheritdoc cref="MemberLayout.OmitsDefault"/>
    public bool OmitsDefault { get; init; }

    /// <inheritdoc cref="MemberLayout.Merges"/>
    public bool Merges { get; init; }

    /// <inheritdoc cref="MemberLayout.IsRequired"/>
    public bool IsRequired { get; init; }
}

/// <summary>
/// What one serializer does with each type. A subclass knows the rules of its serializer, and this class walks the
/// types that a state can contain, and makes their <see cref="StateLayout"/>.
/// </summary>
internal abstract class Contract(IGrainStorageSerializer serializer, StateShapes shapes)
{
    // A generic class can have a member that wraps its argument once more, without end.
    private const int MaxNameLength = 2000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, TypeLayout> _described = [];
    private readonly Queue<(string Name, Func<TypeLayout> Describe)> _open = new();
    private readonly ConcurrentDictionary<Type, ClassFields> _fields = new();
    private readonly ConcurrentDictionary<string, (string Key, string? Name)[]> _implied = new();

    public abstract IPayloadFormat Format { get; }

    public IGrainStorageSerializer Serializer => serializer;

    protected StateShapes Shapes => shapes;

    /// <summary>What makes it store a member.</summary>
    protected abstract string HowToStore { get; }

    /// <summary>The contract of one of Orleans' serializers; null for any other.</summary>
    public static Contract? Of(IGrainStorageSerializer serializer, StateShapes shapes, IServiceProvider services) =>
        serializer switch
        {
            OrleansGrainStorageSerializer => new BinaryContract(
                serializer,
                shapes,
                services.GetRequiredService<Serialization.Serializer>().SessionPool.CodecProvider.Services
            ),
            JsonGrainStorageSerializer json => NewtonsoftContract.Of(json, shapes),
            SystemTextJsonGrainStorageSerializer json => SystemTextJsonContract.Of(json, shapes),
            _ => null,
        };

    public StateLayout LayoutOf(DeclaredKind kind, uint serializerId)
    {
        // Any class fits into a member of the type object. Those that an event really has there are kinds of their own.
        var omitsAny = kind.Name.GrainType is UnlistedKinds.Events;
        var (root, types) = Reach(kind.Stored, type => omitsAny && type.Runtime == typeof(object) ? [] : type.Named);
        if (omitsAny && types.TryGetValue(StateShapes.NameOf(typeof(object)), out var any))
        {
            types[StateShapes.NameOf(typeof(object))] = any with { Subclasses = null };
        }

        return new StateLayout(StateShapes.NameOf(kind.Class), serializerId, kind.Wrapper, root, types)
        {
            Resolve = ResolveOrGiveUp,
        }.Tagged();
    }

    /// <summary>
    /// The members that a state would lose. Only an abstract type shows that its subclasses are stored. Any other
    /// subclass may never be, and is left to <see cref="ValueCheck"/>.
    /// </summary>
    public IEnumerable<string> FaultsOf(Type stored) =>
        Reach(stored, static type =>
            type.Runtime is { IsAbstract: true } ? type.Named : type.AllMembers.Select(static one => one.Type)
        )
            .Types.Values.SelectMany(static one => one.Faults)
            .Distinct();

    /// <summary>Whether the types alone show that each value of a member is read as it was written.</summary>
    public bool IsExact(Type declared) =>
        Reach(declared, PartsThatMustBeExact).Types.Values.All(static type => type.IsExact);

    /// <summary>Which fields of a class are stored; null if it is not stored by its members.</summary>
    public ClassFields? FieldsOf(Type type)
    {
        Reach(type, static _ => []);
        return _fields.GetValueOrDefault(type);
    }

    /// <summary>Takes a stored state apart, with all that this release knows of the classes in it.</summary>
    /// <remarks>
    /// A layout can't list each <c>List&lt;Line&gt;</c> that a member of the type <c>object</c> may hold, and the
    /// elements of such a list may be stored without names. They get the names that the list's own name implies.
    /// </remarks>
    public StoredValue Parse(ReadOnlyMemory<byte> payload)
    {
        var root = Format.Parse(payload);
        foreach (var value in root.All().Where(static one => one.Parts is not null))
        {
            if ((value.TypeName ?? value.ImpliedName) is { } owner && owner.Contains('[', StringComparison.Ordinal))
            {
                foreach (var (key, name) in _implied.GetOrAdd(owner, ImpliedBy))
                {
                    value.Get(key).ToList().ForEach(part => part.ImpliedName = name);
                }
            }
        }

        return root;
    }

    /// <summary>The name that payloads have for a class; null if they have none.</summary>
    protected virtual string? StoredNameOf(Type type) => null;

    /// <summary>Describes a type that is no enum and can't be null.</summary>
    protected abstract TypeLayout Describe(Type type);

    /// <summary>
    /// The class that the serializer reads for a stored name, which need not be the name that it writes.
    /// </summary>
    protected virtual Type? Resolve(string name) => null;

    /// <summary>What a constructor gets if a payload has no members; null if the serializer does not call it.</summary>
    protected virtual object?[]? ArgumentsOf(ConstructorInfo constructor) =>
        new object?[constructor.GetParameters().Length];

    /// <summary>Says how the serializer's settings change the form of a plain value; null if they don't.</summary>
    protected virtual string? VariantOf(Type type) => null;

    /// <summary>The name by which a member refers to a type, which is described later.</summary>
    /// <param name="type">The type.</param>
    /// <param name="variant">Says how this use differs from others, as by a converter.</param>
    /// <param name="describe">Describes that variant.</param>
    protected string Use(Type type, string? variant = null, Func<Type, TypeLayout>? describe = null)
    {
        var plain = Nullable.GetUnderlyingType(type) ?? type;
        var name = plain.IsAssignableTo(typeof(IAddressable)) ? nameof(GrainReference) : StateShapes.NameOf(plain);
        variant ??= VariantOf(plain);
        if (variant is not null)
        {
            name = $"{name} {variant}";
        }

        if (name.Length < MaxNameLength && _described.TryAdd(name, TypeLayout.Plain))
        {
            describe ??= one => one.IsEnum ? EnumOf(one, value => Store(one, value)) : Describe(one);
            _open.Enqueue((name, () => Completed(describe(plain), plain)));
        }

        return plain == type && type.IsValueType ? name : $"{name}?";
    }

    /// <summary>The same for a member with a converter of its own.</summary>
    protected virtual string Use(Type type, object converter) =>
        Use(type, $"by {converter.GetType().Name}", one => ConvertedOf(one, SerializerWith(converter)));

    /// <summary>A serializer that uses a member's converter for the whole payload.</summary>
    protected virtual IGrainStorageSerializer SerializerWith(object converter) => serializer;

    /// <summary>Whether a type is stored as a whole, by code of .NET or Orleans that does not change.</summary>
    protected static bool IsPlain(Type type) =>
        type.IsAssignableTo(typeof(IAddressable))
        || (type.Assembly == typeof(RecentCalls).Assembly && !type.IsGenericType)
        || type == typeof(byte[])
        || (
            !StateComparison.IsOfApplication(type)
            && type is { IsGenericType: false, IsArray: false }
            && type != typeof(object)
        );

    protected static TypeLayout EnumOf(Type type, Func<object, string?> stored)
    {
        EnumValue[] values =
        [
            .. from field in type.GetFields(BindingFlags.Public | BindingFlags.Static)
            let number = field.GetRawConstantValue() is ulong large
                ? unchecked((long)large)
                : Convert.ToInt64(field.GetRawConstantValue(), null)
            select new EnumValue(field.Name, number, stored(field.GetValue(null)!) ?? ""),
        ];
        return new(TypeLayout.Enum)
        {
            Values = values,
            IsFlags = type.IsDefined(typeof(FlagsAttribute)),
            Number = values.All(static one => one.Stored is [] or [(>= '0' and <= '9') or '-', ..])
                ? $"{type.GetEnumUnderlyingType()}"
                : null,
            IsExact = true,
        };
    }

    protected TypeLayout ConvertedOf(Type type, IGrainStorageSerializer? own = null) =>
        new(TypeLayout.Converted)
        {
            Sample = SampleWriter.Write(new(default, "", type), new(own ?? serializer), shapes)
                is { Members: not [] } sample
                ? sample
                : null,
            Serializer = own,
        };

    /// <summary>Describes a class by its stored members.</summary>
    protected TypeLayout ObjectOf(Type type, IReadOnlyList<StoredMember> members)
    {
        var initials = new InitialValues(type, StoredOf, ArgumentsOf);
        var layouts = members.Select(one => LayoutOf(one, initials)).ToArray();
        var fields = new ClassFields(type, members.Zip(layouts), initials.Varying, shapes);
        _fields[type] = fields;
        return new(TypeLayout.Object)
        {
            Members = layouts,
            IsAbstract = type.IsAbstract,
            Unstored = fields.Unstored,
            IsExact = fields.AreAllExact,
            Faults =
            [
                .. fields.Lost.Select(one => $"{StateComparison.FullNameOf(one)} is not stored. {HowToStore}"),
                .. from one in members.Zip(layouts)
                where one.Second.Merges && KeepsDuplicates(one.First.Type)
                select $"{StateShapes.NameOf(type)}.{one.Second.Name} gains its initial elements with each read. Let "
                    + "it begin empty.",
            ],
        };
    }

    // A read back does not show what such a list gains if a hook uses it, because the hook may change it on purpose.
    private static bool KeepsDuplicates(Type type) =>
        type.IsAssignableTo(typeof(IEnumerable))
        && !type.IsAssignableTo(typeof(IDictionary))
        && StateShapes.ElementOf(type) is { } element
        && !type.IsAssignableTo(typeof(ISet<>).MakeGenericType(element));

    /// <summary>The subclasses of a type by their stored names; null if it has none.</summary>
    protected SortedDictionary<string, string>? SubclassesOf(IEnumerable<(string Name, Type Type)> subclasses) =>
        subclasses.DistinctBy(static one => one.Name).ToDictionary(static one => one.Name, one => Use(one.Type))
            is { Count: > 0 } found
            ? new(found, StringComparer.Ordinal)
            : null;

    protected MemberLayout Part(string key, Type type) => new("", key, Use(type));

    private MemberLayout LayoutOf(StoredMember member, InitialValues initials)
    {
        var isOwn = StateComparison.IsOfApplication(member.Info.DeclaringType!);
        var name = isOwn ? member.Info.Name.TrimStart('<').Split('>')[0] : "";
        var type = member.Converter is null ? member.Variant ?? Use(member.Type) : Use(member.Type, member.Converter);
        var initial = initials.Of(member);
        return new(name, member.Key, member.RejectsNull ? type.TrimEnd('?') : type)
        {
            Initial = initial,
            OmitsDefault = member.OmitsDefault,
            IsRequired = member.IsRequired,
            Merges = member.Merges && initial is not (null or MemberLayout.New or MemberLayout.Varies),
        };
    }

    private (string Key, string? Name)[] ImpliedBy(string stored)
    {
        if (ResolveOrGiveUp(stored) is not { } type)
        {
            return [];
        }

        var (root, types) = Reach(type, static one => one.AllMembers.Select(static member => member.Type));
        return
        [
            .. from member in types.GetValueOrDefault(root.TrimEnd('?'))?.AllMembers ?? []
            let runtime = types.GetValueOrDefault(member.Type.TrimEnd('?'))?.Runtime
            where runtime is not null
            select (member.Key, StoredNameOf(runtime)),
        ];
    }

    private Type? ResolveOrGiveUp(string name)
    {
        try
        {
            return Resolve(name);
        }
        catch (Exception)
        {
            // The serializer rejects the name, as it does when it reads a state.
            return null;
        }
    }

    private string? Store(Type type, object value) => StoredOf(type, value)?.Text;

    protected StoredValue? StoredOf(Type type, object value)
    {
        try
        {
            return Format.Parse(TypedSerializer.For(type, serializer).Write(value));
        }
        catch (Exception)
        {
            // The serializer or the application's code rejects the value, and so would fail the write of a state with
            // it.
            return null;
        }
    }

    private (string Root, SortedDictionary<string, TypeLayout> Types) Reach(
        Type root,
        Func<TypeLayout, IEnumerable<string>> follow
    )
    {
        lock (_lock)
        {
            var name = Use(root);
            while (_open.TryDequeue(out var next))
            {
                _described[next.Name] = DescribeOrGiveUp(next.Describe);
            }

            var types = new SortedDictionary<string, TypeLayout>(StringComparer.Ordinal);
            var open = new Queue<string>([name]);
            while (open.TryDequeue(out var next))
            {
                var type = _described.GetValueOrDefault(next = next.TrimEnd('?'));
                if (type is not (null or { Form: TypeLayout.Value, IsExact: true }) && types.TryAdd(next, type))
                {
                    follow(type).ToList().ForEach(open.Enqueue);
                }
            }

            return (name, types);
        }
    }

    // The collections that can stand for a list are stored with all that they have, if their elements are.
    private static IEnumerable<string> PartsThatMustBeExact(TypeLayout type) =>
        type switch
        {
            { IsExact: false } => [],
            { Form: TypeLayout.List } => type.AllMembers.Select(static one => one.Type),
            _ => type.Named,
        };

    // No remedy helps with a type that a team can't edit. Its values are read back, like all that may be lost.
    private static TypeLayout Completed(TypeLayout layout, Type type) =>
        layout with
        {
            Runtime = type,
            Faults = layout.Faults is [] || StateShapes.IsOfLibrary(type) ? [] : layout.Faults,
        };

    private static TypeLayout DescribeOrGiveUp(Func<TypeLayout> describe)
    {
        try
        {
            return describe();
        }
        catch (Exception)
        {
            // The serializer rejects the type, as for two members of one name. It does so at each write too.
            return new(TypeLayout.Converted);
        }
    }
}
