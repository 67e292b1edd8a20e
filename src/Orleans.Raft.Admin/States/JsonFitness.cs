using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Orleans.Raft.Admin;

/// <summary>
/// Tells whether JSON can hold all of a state (docs/internals/safety.md#states-by-hand). Some losses follow from the
/// type, such as a member whose class JSON does not name. Others show only in a value, such as an object that two
/// members share.
/// </summary>
internal static class JsonFitness
{
    private const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ConcurrentDictionary<Type, string?> Verdicts = new();

    /// <summary>What the JSON of <see cref="StateJson"/> loses of a type's states; null if nothing is known to.</summary>
    public static string? WhyUnfit(Type type) => Verdicts.GetOrAdd(type, static type =>
        {
            try
            {
                return WhyUnfit(type, "$", []);
            }
            catch (Exception exception)
                when (exception is InvalidOperationException or NotSupportedException or ReflectionTypeLoadException)
            {
                return exception.Message.TrimEnd('.');
            }
        });

    /// <summary>The path at which two states differ in any field; null if they are equal.</summary>
    public static string? FindDifference(object? one, object? other) =>
        FindDifference(one, other, "$", new(ReferenceEqualityComparer.Instance));

    private static string? WhyUnfit(Type type, string path, HashSet<Type> seen)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (type.IsAssignableTo(typeof(IAddressable)) || !seen.Add(type))
        {
            return null;
        }

        var info = StateJson.Options.GetTypeInfo(type);
        var isOpen =
            info is { Kind: JsonTypeInfoKind.Object, PolymorphismOptions: null }
            && (type.IsAbstract || (path != "$" && HasSubclass(type)));
        return type == typeof(object) || isOpen
                ? $"{path} is declared as {type}, and JSON does not say which class it has"
            : type.IsArray && !type.IsSZArray ? $"{path} is an array of several dimensions"
            : info.ElementType is { } element ? WhyUnfit(element, $"{path}[]", seen)
            : info
                .Properties.Select(member => WhyUnfit(member, $"{path}.{member.Name}", seen))
                .Concat(
                    info.PolymorphismOptions?.DerivedTypes.Select(one => WhyUnfit(one.DerivedType, path, seen)) ?? []
                )
                .FirstOrDefault(reason => reason is not null);
    }

    // A member without a setter is computed from others.
    private static string? WhyUnfit(JsonPropertyInfo member, string path, HashSet<Type> seen) =>
        (member.Get is null || member.Set is null) && member.AssociatedParameter is null
            ? member.AttributeProvider?.IsDefined(typeof(IdAttribute), inherit: true) is true
                ? $"{path} is stored, and JSON leaves it out"
                : null
            : WhyUnfit(member.PropertyType, path, seen);

    private static bool HasSubclass(Type type) =>
        !type.IsSealed && Array.Exists(type.Assembly.GetTypes(), other => other.IsSubclassOf(type));

    private static string? FindDifference(object? one, object? other, string path, Dictionary<object, object> pairs)
    {
        if (AreEqualValues(one, other) is { } areEqual)
        {
            return areEqual ? null : path;
        }

        var type = one!.GetType();
        if (IsChangeable(one) && !pairs.TryAdd(one, other!))
        {
            return ReferenceEquals(pairs[one], other) ? null : $"{path}, an object that it shares with another member";
        }

        if (type.IsArray || (one is IEnumerable && type.Namespace?.Split('.')[0] == nameof(System)))
        {
            var (left, right) = (
                ((IEnumerable)one).Cast<object?>().ToArray(),
                ((IEnumerable)other!).Cast<object?>().ToArray()
            );
            var comparer = type.GetProperty("Comparer") ?? type.GetProperty("KeyComparer");
            return left.Length != right.Length ? path
                : !Equals(comparer?.GetValue(one), comparer?.GetValue(other)) && !AreAlike(comparer!, one, other!)
                    ? $"{path}, its comparer"
                : left.Select((item, at) => FindDifference(item, right[at], $"{path}[{at}]", pairs))
                    .FirstOrDefault(found => found is not null);
        }

        return FieldsOf(type)
            .Select(field =>
                FindDifference(field.GetValue(one), field.GetValue(other), $"{path}.{NameOf(field)}", pairs)
            )
            .FirstOrDefault(found => found is not null);
    }

    private static bool AreAlike(PropertyInfo comparer, object one, object other) =>
        FindDifference(comparer.GetValue(one), comparer.GetValue(other)) is null;

    // Null for objects of one class that have to be compared part by part.
    private static bool? AreEqualValues(object? one, object? other) =>
        (one, other) switch
        {
            (null, _) or (_, null) => one == other,
            (IAddressable left, IAddressable right) => left.GetGrainId() == right.GetGrainId(),
            _ when one.GetType() != other.GetType() => false,
            (DateTime left, DateTime right) => (left, left.Kind) == (right, right.Kind),
            (DateTimeOffset left, DateTimeOffset right) => left.EqualsExact(right),
            (JsonElement left, JsonElement right) => JsonElement.DeepEquals(left, right),
            (byte[] left, byte[] right) => left.AsSpan().SequenceEqual(right),
            (IConvertible or Uri or Type or GrainId, _) or (IntPtr or Pointer, _) => one.Equals(other),
            _ => null,
        };

    // Sharing an object that cannot change has no effect.
    private static bool IsChangeable(object value) =>
        value is not (ValueType or Array { Length: 0 })
        && value.GetType().Namespace != "System.Collections.Immutable"
        && (value is IEnumerable || FieldsOf(value.GetType()).Any(field => !field.IsInitOnly));

    private static IEnumerable<FieldInfo> FieldsOf(Type? type) =>
        type is null ? [] : type.GetFields(Declared).Concat(FieldsOf(type.BaseType));

    private static string NameOf(FieldInfo field) => field.Name.TrimStart('<').Split('>')[0];
}
