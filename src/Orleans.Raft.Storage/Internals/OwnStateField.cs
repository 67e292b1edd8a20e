using System.Reflection;
using Orleans.Core;

namespace Orleans.Raft;

/// <summary>
/// The storage of a <see cref="Grain{TGrainState}"/>, which that class shows to no other. It is its only field of that type.
/// </summary>
internal static class OwnStateField
{
    /// <summary>What a silo loses if <see cref="FindDifferences"/> finds some.</summary>
    public const string Loss = "A grain does not activate if it has an outbox for the state of Grain<TState>.";

    private const string Difference = "Grain<TState> does not have exactly one field of the type IStorage<TState>";

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        FieldOf(typeof(Grain<object>)) is null ? [Difference] : [];

    /// <summary>The field of a grain class; null if the class is no <see cref="Grain{TGrainState}"/>.</summary>
    /// <exception cref="OrleansConfigurationException">This release of Orleans differs.</exception>
    public static FieldInfo? Of(Type? grainClass)
    {
        if (grainClass is null)
        {
            return null;
        }

        if (!Is(grainClass, typeof(Grain<>)))
        {
            return Of(grainClass.BaseType);
        }

        return FieldOf(grainClass)
            ?? throw OrleansInternalsCheck.Unsupported(
                ("An outbox for the state of Grain<TState>, unlike one for a [PersistentState] parameter,", Difference)
            );
    }

    private static FieldInfo? FieldOf(Type grain) =>
        Array.FindAll(grain.GetFields(BindingFlags.Instance | BindingFlags.NonPublic), static field =>
            Is(field.FieldType, typeof(IStorage<>))
        )
            is [var only]
            ? only
            : null;

    private static bool Is(Type type, Type definition) =>
        type.IsGenericType && type.GetGenericTypeDefinition() == definition;
}
