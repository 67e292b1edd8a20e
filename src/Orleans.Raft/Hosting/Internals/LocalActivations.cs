using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;

namespace Orleans.Raft.Hosting;

/// <summary>Tells which grains are active on this silo.</summary>
internal interface ILocalActivations
{
    /// <summary>True from before an activation reads its state until it has deactivated.</summary>
    bool IsActive(GrainId grain);
}

/// <summary>
/// Looks into Orleans' list of the silo's activations, which no public API shows. The management grain is no substitute,
/// because it answers from a cache. If that list is not found, an <see cref="ActivationTracker"/> keeps a second one.
/// </summary>
internal sealed class LocalActivations : ILocalActivations, IConfigureGrainContextProvider
{
    /// <summary>The internal class of Orleans that has the list.</summary>
    public const string TypeName = "Orleans.Runtime.ActivationDirectory";

    /// <summary>Its method that finds a grain's activation.</summary>
    public const string MethodName = "FindTarget";

    private readonly Func<GrainId, IGrainContext?>? _find;
    private readonly IEnumerable<KeyValuePair<GrainId, IGrainContext>>? _listed;
    private readonly ActivationTracker? _tracker;

    public LocalActivations(IServiceProvider services)
    {
        _find = LookupOf(services);
        _listed = DirectoryOf(services) as IEnumerable<KeyValuePair<GrainId, IGrainContext>>;
        _tracker = _find is null || _listed is null ? new ActivationTracker() : null;
    }

    /// <summary>The silo's activations.</summary>
    public IEnumerable<IGrainContext> All => _tracker?.All ?? _listed!.Select(static one => one.Value);

    /// <summary>Adds it to a silo, once.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(LocalActivations)))
        {
            return;
        }

        services.AddSingleton<LocalActivations>();
        services.AddSingleton<ILocalActivations>(static one => one.GetRequiredService<LocalActivations>());
        services.AddSingleton<IConfigureGrainContextProvider>(static one => one.GetRequiredService<LocalActivations>());
        services.RelyOnOrleans(
            "Expiry",
            FindDifferences,
            "It keeps its own list of activations, which takes a little memory for each."
        );
    }

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        new LocalActivations(services)._tracker is null
            ? []
            : [$"the silo has no list {TypeName} with the method {MethodName}"];

    /// <summary>Orleans' list; null if it is not found.</summary>
    public static object? DirectoryOf(IServiceProvider services) =>
        typeof(Silo).Assembly.GetType(TypeName) is { } type ? services.GetService(type) : null;

    /// <summary>Finds the activation to which the silo delivers a grain's calls; null if Orleans differs.</summary>
    public static Func<GrainId, IGrainContext?>? LookupOf(IServiceProvider services) =>
        DirectoryOf(services) is { } activations
            ? MethodOf(activations.GetType())?.CreateDelegate<Func<GrainId, IGrainContext?>>(activations)
            : null;

    /// <summary>The method <see cref="MethodName"/> of a type; null if it has another signature.</summary>
    public static MethodInfo? MethodOf(Type? activations) =>
        activations?.GetMethod(MethodName, [typeof(GrainId)]) is { IsStatic: false } method
        && method.ReturnType == typeof(IGrainContext)
            ? method
            : null;

    /// <inheritdoc/>
    public bool IsActive(GrainId grain) => Find(grain) is not null;

    /// <summary>The grain's activation on this silo; null if it has none.</summary>
    public IGrainContext? Find(GrainId grain) => _tracker is null ? _find!(grain) : _tracker.Find(grain);

    /// <inheritdoc/>
    public bool TryGetConfigurator(
        GrainType grainType,
        GrainProperties properties,
        [NotNullWhen(true)] out IConfigureGrainContext? configurator
    )
    {
        configurator = null;
        return _tracker?.TryGetConfigurator(grainType, properties, out configurator) is true;
    }
}
