using System.Reflection;

namespace Orleans.Raft.Hosting;

/// <summary>Tells which grains are active on this silo.</summary>
internal interface ILocalActivations
{
    /// <summary>True from before an activation reads its state until it has deactivated.</summary>
    bool IsActive(GrainId grain);
}

/// <summary>
/// Looks into Orleans' list of the silo's activations, which no public API shows. The management grain is no substitute,
/// because it answers from a cache.
/// </summary>
internal sealed class LocalActivations(IServiceProvider services) : ILocalActivations
{
    /// <summary>The internal class of Orleans that has the list.</summary>
    public const string TypeName = "Orleans.Runtime.ActivationDirectory";

    /// <summary>Its method that finds a grain's activation.</summary>
    public const string MethodName = "FindTarget";

    private Func<GrainId, IGrainContext?> Find => field ??= LookupOf(services)!;

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        LookupOf(services) is null ? [$"the silo has no service {TypeName} with the method {MethodName}"] : [];

    /// <summary>Finds the activation to which the silo delivers a grain's calls; null if Orleans differs.</summary>
    public static Func<GrainId, IGrainContext?>? LookupOf(IServiceProvider services)
    {
        var type = typeof(Silo).Assembly.GetType(TypeName);
        return MethodOf(type) is { } method && services.GetService(type!) is { } activations
            ? method.CreateDelegate<Func<GrainId, IGrainContext?>>(activations)
            : null;
    }

    /// <summary>The method <see cref="MethodName"/> of a type; null if it has another signature.</summary>
    public static MethodInfo? MethodOf(Type? activations) =>
        activations?.GetMethod(MethodName, [typeof(GrainId)]) is { IsStatic: false } method
        && method.ReturnType == typeof(IGrainContext)
            ? method
            : null;

    /// <inheritdoc/>
    public bool IsActive(GrainId grain) => Find(grain) is not null;
}
