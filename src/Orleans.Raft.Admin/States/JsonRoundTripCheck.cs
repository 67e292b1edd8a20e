using System.Collections.Concurrent;
using System.Reflection;
using System.Text.Json.Serialization.Metadata;

namespace Orleans.Raft.Admin;

/// <summary>
/// Tells whether JSON can hold all of a type's states (docs/safety/console.md#states-by-hand). It finds the losses that
/// follow from the type, such as a member whose class JSON does not name. <see cref="Storage.States.StateComparison"/>
/// finds those that show only in a value, such as an object that two members share.
/// </summary>
internal static class JsonRoundTripCheck
{
    private static readonly ConcurrentDictionary<Type, string?> Results = new();

    /// <summary>What the JSON of <see cref="StateJson"/> loses of a type's states; null if nothing is known to.</summary>
    public static string? WhyUnfit(Type type) => Results.GetOrAdd(type, static type =>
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
        if (type == typeof(object) || isOpen)
        {
            return $"{path} is declared as {type}, and JSON does not say which class it has";
        }

        if (type.IsArray && !type.IsSZArray)
        {
            return $"{path} is an array of several dimensions";
        }

        if (info.ElementType is { } element)
        {
            return WhyUnfit(element, $"{path}[]", seen);
        }

        return info
            .Properties.Select(member => WhyUnfit(member, $"{path}.{member.Name}", seen))
            .Concat(info.PolymorphismOptions?.DerivedTypes.Select(one => WhyUnfit(one.DerivedType, path, seen)) ?? [])
            .FirstOrDefault(reason => reason is not null);
    }

    // A member without a setter is computed from others.
    private static string? WhyUnfit(JsonPropertyInfo member, string path, HashSet<Type> seen)
    {
        if (member is { Get: not null, Set: not null } or { AssociatedParameter: not null })
        {
            return WhyUnfit(member.PropertyType, path, seen);
        }

        var isStored = member.AttributeProvider?.IsDefined(typeof(IdAttribute), inherit: true) is true;
        return isStored ? $"{path} is stored, and JSON leaves it out" : null;
    }

    private static bool HasSubclass(Type type) =>
        !type.IsSealed && Array.Exists(type.Assembly.GetTypes(), other => other.IsSubclassOf(type));
}
