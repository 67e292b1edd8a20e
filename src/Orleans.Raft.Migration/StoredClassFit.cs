using System.ComponentModel;
using System.Reflection;

namespace Orleans.Raft.Migration;

/// <summary>
/// Compares the class that a grain declares for a state with the class that a row names. A grain may store any class
/// that derives from the declared one. So the row of a <c>Dog</c> fits the declared class <c>T</c>, and does not tell
/// whether <c>T</c> is <c>Dog</c>, <c>Animal</c> or <c>object</c>. Only an invariant position tells, as in <c>List&lt;T&gt;</c>.
/// </summary>
internal static class StoredClassFit
{
    /// <summary>Whether the stored class fits. Adds the type arguments that follow from it beyond doubt.</summary>
    public static bool Fits(Type declared, Type stored, Dictionary<Type, Type> arguments) =>
        declared switch
        {
            { IsGenericParameter: true } => declared
                .GetGenericParameterConstraints()
                .All(one => one.ContainsGenericParameters || one.IsAssignableFrom(stored)),
            { ContainsGenericParameters: false } => declared.IsAssignableFrom(stored),
            { IsArray: true } => stored.IsArray
                && Fits(declared.GetElementType()!, stored.GetElementType()!, arguments),
            _ => SupertypesOf(stored).Where(one => HaveOneDefinition(declared, one)).ToList() switch
            {
                [] => false,
                [var only] => declared
                    .GetGenericTypeDefinition()
                    .GetGenericArguments()
                    .Zip(declared.GetGenericArguments(), only.GenericTypeArguments)
                    .All(one => IsVariant(one.First) || IsSame(one.Second, one.Third, arguments)),
                _ => true,
            },
        };

    /// <summary>Whether JSON may have a state of a class as a single number, text or truth value.</summary>
    public static bool MayBeScalar(Type declared) =>
        declared is { IsValueType: true } or { IsGenericParameter: true } or { IsInterface: true }
        || declared == typeof(object)
        || TypeDescriptor.GetConverter(declared).CanConvertFrom(typeof(string))
        || declared
            .GetCustomAttributes(inherit: true)
            .Any(static one => one.GetType().Name is "JsonConverterAttribute");

    private static bool IsSame(Type declared, Type stored, Dictionary<Type, Type> arguments) =>
        declared switch
        {
            { IsGenericParameter: true } => arguments.TryAdd(declared, stored) || arguments[declared] == stored,
            { ContainsGenericParameters: false } => declared == stored,
            { IsArray: true } => stored.IsArray
                && IsSame(declared.GetElementType()!, stored.GetElementType()!, arguments),
            _ => HaveOneDefinition(declared, stored)
                && declared
                    .GetGenericArguments()
                    .Zip(stored.GenericTypeArguments)
                    .All(one => IsSame(one.First, one.Second, arguments)),
        };

    private static bool IsVariant(Type parameter) =>
        (parameter.GenericParameterAttributes & GenericParameterAttributes.VarianceMask) != 0;

    private static bool HaveOneDefinition(Type declared, Type stored) =>
        stored.IsGenericType && declared.GetGenericTypeDefinition() == stored.GetGenericTypeDefinition();

    private static IEnumerable<Type> SupertypesOf(Type type) =>
        [
            type,
            .. type.BaseType is { } parent ? SupertypesOf(parent).Union(type.GetInterfaces()) : type.GetInterfaces(),
        ];
}
