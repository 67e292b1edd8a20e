using System.Buffers.Binary;
using System.Collections;
using System.Collections.Concurrent;
using System.Globalization;
using System.IO.Hashing;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Orleans.Raft;

/// <summary>
/// Shows whether two processes read the same bytes as the same values (docs/safety/states.md#member-digests).
/// </summary>
/// <remarks>
/// <para>
/// Orleans' binary format has numbers for members, and no names. If a class is a record in the client and not in the
/// silos, <c>Cents = 500</c> arrives as 0 without an error. The silos can't refuse the start of a client.
/// </para>
/// <para>
/// So the sender deserializes the bytes with its own classes. For each path such as <c>.Lines[].Cents</c>, it sends a
/// <b>digest</b> of the values there. The receiver computes the digests of what it has read, and compares those of the
/// paths that both have. A member that only one side has was added, removed or renamed, which misreads nothing.
/// </para>
/// </remarks>
internal sealed partial class MemberDigests
{
    /// <summary>The hash of a path, and its digest, both little-endian.</summary>
    public const int EntrySize = 2 * sizeof(uint);

    // The paths of a cycle have no end. Those that one side does not reach are not compared.
    private const int MaxDepth = 12;
    private const int MaxPaths = 1024;
    private const int MaxValues = 100_000;

    private const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ConcurrentDictionary<Type, Shape> Shapes = new();
    private static readonly ConcurrentDictionary<Type, ulong> Builds = new();
    private static readonly ConcurrentDictionary<string, bool> Reported = new();

    private readonly Dictionary<uint, (uint Digest, Place Place)> _found = [];
    private readonly Queue<(Place Place, List<object> Values)> _open = new();
    private readonly bool _isReceiver;

    private MemberDigests(object?[] values, bool isReceiver)
    {
        _isReceiver = isReceiver;
        AddParts(new Place("", "the value", Depth: 0, HasOwnCode: false), [.. values.OfType<object>()]);
        var seen = 0;
        while (_found.Count < MaxPaths && seen < MaxValues && _open.TryDequeue(out var next))
        {
            // Two classes with one name share their paths, and may come in any order.
            var path = HashOf(next.Place.Path);
            var before = _found.GetValueOrDefault(path).Digest;
            var digest = next.Values.Aggregate(before, static (sum, value) => unchecked(sum + DigestOf(value)));
            _found[path] = (digest, next.Place);
            seen += next.Values.Count;
            if (next.Place.Depth < MaxDepth)
            {
                AddParts(next.Place, next.Values);
            }
        }
    }

    /// <summary>The digests to send with the bytes from which these values were read.</summary>
    public static byte[] Of(object?[] values)
    {
        var found = new MemberDigests(values, isReceiver: false)._found;
        var bytes = new byte[Math.Min(found.Count, MaxPaths) * EntrySize];
        foreach (var (place, (path, entry)) in found.Take(MaxPaths).Index())
        {
            var rest = bytes.AsSpan(place * EntrySize);
            BinaryPrimitives.WriteUInt32LittleEndian(rest, path);
            BinaryPrimitives.WriteUInt32LittleEndian(rest[sizeof(uint)..], entry.Digest);
        }

        return bytes;
    }

    /// <summary>
    /// The digests of a state that a silo sends to a client. If the silo can't read it, there are none, because the
    /// client may not need the state, or may be able to read it.
    /// </summary>
    /// <param name="kind">Names all such states in the log, which has one warning for them.</param>
    /// <param name="read">Reads the state with the silo's class; null if there is nothing to compare.</param>
    /// <param name="services">The silo's services.</param>
    public static byte[] OfState(string kind, Func<object?> read, IServiceProvider services)
    {
        object? state;
        try
        {
            state = read();
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            // Serializers and the application's own callbacks may throw anything.
            if (services.GetService<ILogger<MemberDigests>>() is { } logger)
            {
                LogUnchecked(logger, Reported.TryAdd(kind, true) ? LogLevel.Warning : LogLevel.Debug, exception, kind);
            }

            return [];
        }

        return Of([state]);
    }

    /// <summary>Compares the values that this process has read with the sender's digests.</summary>
    /// <param name="sent">The digests; empty if the sender has made none.</param>
    /// <param name="values">What this process has read.</param>
    /// <param name="readAgain">Reads the same bytes once more.</param>
    /// <exception cref="InvalidDataException">A member has another value.</exception>
    public static void Require(ReadOnlySpan<byte> sent, object?[] values, Func<object?[]> readAgain)
    {
        if (sent.IsEmpty)
        {
            return;
        }

        var found = new MemberDigests(values, isReceiver: true)._found;
        MemberDigests? again = null;
        for (; sent.Length >= EntrySize; sent = sent[EntrySize..])
        {
            var path = BinaryPrimitives.ReadUInt32LittleEndian(sent);
            var digest = BinaryPrimitives.ReadUInt32LittleEndian(sent[sizeof(uint)..]);
            if (!found.TryGetValue(path, out var own) || own.Digest == digest)
            {
                continue;
            }

            // A setter may change its value on purpose, so only a value that is gone counts.
            if (own.Place.HasOwnCode && own.Digest != 0)
            {
                continue;
            }

            if (found.Values.Any(other => other.Digest == digest && IsSetAside(other.Place, own.Place)))
            {
                continue;
            }

            // A member that the bytes lack may begin with a random value.
            again ??= new(readAgain(), isReceiver: true);
            if (again._found.GetValueOrDefault(path).Digest == own.Digest)
            {
                throw new InvalidDataException(
                    $"{own.Place.Member} would get another value than it has in the process that sent it. "
                        + "Build the clients and the silos with the same class."
                );
            }
        }
    }

    /// <summary>
    /// A number that two processes share only if they have the same build of a class and of the classes of its members.
    /// </summary>
    public static ulong BuildOf(Type type) => Builds.GetOrAdd(type, FindBuild);

    // A member may keep its number under a name like OldCents, and leave its name to a new one.
    private static bool IsSetAside(Place aside, Place successor)
    {
        var start = successor.Path.LastIndexOf('.') + 1;
        return aside.Depth == successor.Depth
            && aside.Path != successor.Path
            && aside.Path.StartsWith(successor.Path[..start], StringComparison.Ordinal)
            && aside.Path[start..].Contains(successor.Path[start..], StringComparison.Ordinal);
    }

    private static ulong FindBuild(Type root)
    {
        var hash = new XxHash64();
        var seen = new HashSet<Type>([root]);
        var open = new Queue<Type>(seen);
        while (seen.Count < MaxPaths && open.TryDequeue(out var type))
        {
            List<Type?> parts = [type.GetElementType(), .. type.GenericTypeArguments];
            if (!IsOfDotNet(type))
            {
                hash.Append(Encoding.UTF8.GetBytes($"{type} {type.Module.ModuleVersionId}"));
                parts.Add(type.BaseType);
                parts.AddRange(type.GetFields(Declared).Select(static one => one.FieldType));
            }

            parts.OfType<Type>().Where(seen.Add).ToList().ForEach(open.Enqueue);
        }

        return hash.GetCurrentHashAsUInt64();
    }

    private static bool IsOfDotNet(Type type) => $"{type.Namespace}.".StartsWith("System.", StringComparison.Ordinal);

    private static Shape ShapeOf(Type type) => Shapes.GetOrAdd(type, static type => new Shape(type));

    private static uint HashOf(string text) => XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(text));

    // It is 0 for what is zero or empty, and the same for a number of any width.
    private static uint DigestOf(object value)
    {
        var shape = ShapeOf(value.GetType());
        if (shape.Members.Count > 0 && !shape.IsCollection)
        {
            return 1;
        }

        return value switch
        {
            _ when value is "" || IsDefault(value) => 0,
            string text => HashOf(text),
            byte[] bytes => DigestOfBytes(bytes),
            Memory<byte> bytes => DigestOfBytes(bytes.Span),
            ReadOnlyMemory<byte> bytes => DigestOfBytes(bytes.Span),
            Enum choice => HashOf(choice.ToString("D")),
            float number => DigestOf((double)number),
            double number when !double.IsInteger(number) => (uint)BitConverter.SingleToInt32Bits((float)number),
            decimal number => DigestOf((double)number),
            DateTime { Kind: DateTimeKind.Local } time => DigestOf(time.ToUniversalTime().Ticks),
            DateTime time => DigestOf(time.Ticks),
            IFormattable plain when IsOfDotNet(value.GetType()) => HashOf(
                plain.ToString(null, CultureInfo.InvariantCulture)
            ),
            _ when shape.IsCollection => (uint)ElementsOf(value).Count(),
            _ => 1,
        };
    }

    private static uint DigestOfBytes(ReadOnlySpan<byte> bytes) => bytes.IsEmpty ? 0 : XxHash32.HashToUInt32(bytes);

    // The default of a struct such as ImmutableArray can't be enumerated.
    private static IEnumerable<object?> ElementsOf(object collection) =>
        IsDefault(collection) ? [] : ((IEnumerable)collection).Cast<object?>();

    private static bool IsDefault(object value) => ShapeOf(value.GetType()).Default?.Equals(value) is true;

    private void AddParts(Place place, List<object> values)
    {
        var classes = values.Distinct(ReferenceEqualityComparer.Instance).ToLookup(static one => one!.GetType());
        var elements = new List<object>();
        foreach (var same in classes)
        {
            var shape = ShapeOf(same.Key);

            // One class may have got another name. Several are told apart by their names.
            var owner = classes.Count == 1 ? place.Path : $"{place.Path}:{shape.Name}";
            foreach (var member in shape.Members.Where(one => one.IsStored || _isReceiver))
            {
                var hasOwnCode = place.HasOwnCode || member.HasOwnCode;
                var part = new Place($"{owner}.{member.Step}", member.Name, place.Depth + 1, hasOwnCode);
                _open.Enqueue((part, [.. same.Select(member.ValueIn!).OfType<object>()]));
            }

            if (shape.IsCollection)
            {
                elements.AddRange(same.SelectMany(ElementsOf!).OfType<object>());
            }
            else if (same.Key.IsEnum)
            {
                AddNames(place with { Path = owner }, same.Key, [.. same.Cast<Enum>().Distinct()]);
            }
        }

        if (elements.Count > 0)
        {
            _open.Enqueue((place with { Path = $"{place.Path}[]", Depth = place.Depth + 1 }, elements));
        }
    }

    // An enum value is sent as its number. The sender names each value that it sends (=), and the receiver must not have
    // that name for another number. It also names the next one (~), which a receiver without the first would read.
    private void AddNames(Place place, Type type, List<Enum> sent)
    {
        var isFlags = type.IsDefined(typeof(FlagsAttribute));
        var followsSent = false;
        foreach (var (name, value) in Enum.GetNames(type).Zip(Enum.GetValues(type).Cast<Enum>()))
        {
            var number = Int128.Parse(value.ToString("D"), CultureInfo.InvariantCulture);
            if (isFlags && !Int128.IsPow2(number))
            {
                continue;
            }

            var isSent = sent.Exists(one => isFlags ? one.HasFlag(value) : one.Equals(value));
            var entry = (DigestOf(value), place with { HasOwnCode = false });
            if (isSent || _isReceiver)
            {
                _found.TryAdd(HashOf($"{place.Path}={name}"), entry);
            }

            if (_isReceiver ? isSent : followsSent)
            {
                _found.TryAdd(HashOf($"{place.Path}~{name}"), entry);
            }

            followsSent = isSent;
        }
    }

    [LoggerMessage(
        Message = "This silo can't read a state of {Kind}, so the client that gets it can't check that it reads the "
            + "same values."
    )]
    private static partial void LogUnchecked(ILogger logger, LogLevel level, Exception exception, string kind);

    /// <summary>A path, the member in which it ends, and whether a property on it has accessors of its own.</summary>
    private sealed record Place(string Path, string Member, int Depth, bool HasOwnCode);

    /// <summary>A field or a property. One that is not stored shows the receiver that it has lost a value.</summary>
    private sealed record Member(MemberInfo Info, bool IsStored, bool HasOwnCode)
    {
        public string Name { get; } = $"{Info.DeclaringType}.{Info.Name}";

        // A property stays the same member when it gets a field of its own.
        public string Step { get; } = Info.Name.TrimStart('<', '_').Split('>')[0].ToUpperInvariant();

        public object? ValueIn(object owner)
        {
            try
            {
                return Info is FieldInfo field ? field.GetValue(owner) : ((PropertyInfo)Info).GetValue(owner);
            }
            catch (TargetInvocationException)
            {
                // A getter that rejects its object has no value. If the sender's has one, the digests differ.
                return null;
            }
        }
    }

    /// <summary>How the objects of a type are taken apart.</summary>
    private sealed class Shape
    {
        private const long UnixSecondsOf2020 = 1_577_836_800;

        public Shape(Type type)
        {
            var lineage = new List<Type>();
            for (var next = type; next is not null; next = next.BaseType)
            {
                lineage.Add(next);
            }

            Name = type.GetCustomAttributes<AliasAttribute>(inherit: false).FirstOrDefault()?.Alias ?? type.Name;
            var isPlainStruct = type.IsEnum || (type.IsValueType && IsOfDotNet(type));
            Default = isPlainStruct ? RuntimeHelpers.GetUninitializedObject(type) : null;
            IsCollection =
                type != typeof(string)
                && type != typeof(byte[])
                && lineage.Exists(static one => IsOfDotNet(one) && one.IsAssignableTo(typeof(IEnumerable)));
            var isPair = type.IsGenericType && type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>);
            if (isPair || type.IsAssignableTo(typeof(ITuple)))
            {
                Members.AddRange(type.GetFields(Declared).Select(static one => new Member(one, true, false)));
            }

            // A hook may set any member to any value on purpose.
            if (!lineage.Exists(static one => one.IsDefined(typeof(SerializationCallbacksAttribute))))
            {
                var generated = lineage.Where(static one => one.IsDefined(typeof(GenerateSerializerAttribute), false));
                Members.AddRange(generated.SelectMany(MembersOf));
            }

            // If the bytes lack a member that begins with the time, each process has another value for it.
            if (Members.Count > 0 && Create(type) is { } fresh)
            {
                Members.RemoveAll(member => IsTime(member.ValueIn(fresh)));
            }
        }

        public string Name { get; }

        public object? Default { get; }

        public bool IsCollection { get; }

        public List<Member> Members { get; } = [];

        // As Orleans does before it reads the members.
        private static object? Create(Type type)
        {
            try
            {
                return type.GetConstructor(Declared, Type.EmptyTypes)?.Invoke(null);
            }
            catch (TargetInvocationException)
            {
                // Then no object of this class was made that way.
                return null;
            }
        }

        private static bool IsTime(object? value) =>
            value switch
            {
                DateTime time => time != default,
                DateTimeOffset time => time != default,
                DateOnly day => day != default,
                TimeOnly time => time != default,
                long number => number > UnixSecondsOf2020,
                _ => false,
            };

        private static IEnumerable<Member> MembersOf(Type level)
        {
            var fields = level.GetFields(Declared).Where(static one => !one.IsDefined(typeof(NonSerializedAttribute)));
            var isRecord = level.GetMethod("PrintMembers", Declared) is not null;
            var constructors = isRecord ? level.GetConstructors(Declared) : [];
            var parameters = constructors.SelectMany(static one => one.GetParameters()).ToList();
            var storesAll =
                level.GetCustomAttribute<GenerateSerializerAttribute>(inherit: false)!.GenerateFieldIds
                is GenerateFieldIds.PublicProperties;
            var members = new List<Member>();
            members.AddRange(fields.Where(HasId).Select(static one => new Member(one, true, false)));
            foreach (var property in level.GetProperties(Declared))
            {
                var isAutomatic = property
                    .GetAccessors(nonPublic: true)
                    .All(static one => one.IsDefined(typeof(CompilerGeneratedAttribute)));
                var hasField = isAutomatic && fields.Any(one => one.Name == $"<{property.Name}>k__BackingField");
                var isStored = HasId(property) || parameters.Exists(one => one.Name == property.Name);
                if (property.CanRead && (isStored || hasField))
                {
                    members.Add(new(property, isStored || storesAll, HasOwnCode: !isAutomatic));
                }
            }

            return members;

            static bool HasId(MemberInfo member) => member.IsDefined(typeof(IdAttribute));
        }
    }
}
