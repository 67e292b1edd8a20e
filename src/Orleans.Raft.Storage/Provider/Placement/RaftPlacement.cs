using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Strategy of <see cref="RaftPlacementAttribute"/>; its two names travel as properties of the grain's type.
/// </summary>
[GenerateSerializer]
[Alias("Orleans.Raft.RaftPlacement")]
internal sealed class RaftPlacement : PlacementStrategy
{
    /// <summary>Property of a grain's type that has the name of its main state.</summary>
    public const string StateProperty = "orleans-raft-placement-state";

    /// <summary>
    /// Property that a silo sets on the grain's type if it has the class, but not the provider. Silos of earlier
    /// releases never set it.
    /// </summary>
    public const string NoProviderProperty = "orleans-raft-placement-no-provider";
    private const string ProviderProperty = "orleans-raft-placement-provider";

    /// <summary>For Orleans, which fills it from the properties.</summary>
    public RaftPlacement()
        : this("", "") { }

    /// <summary>For the attribute.</summary>
    public RaftPlacement(string stateName, string providerName)
    {
        StateName = stateName;
        ProviderName = providerName;
    }

    /// <summary>Name of the grain's main state.</summary>
    [Id(0)]
    public string StateName { get; private set; }

    /// <summary>Name of the provider.</summary>
    [Id(1)]
    public string ProviderName { get; private set; }

    /// <summary>
    /// Whether a silo has a Raft grain storage of that name. Creates no service, since most of them need the grain
    /// types whose properties are being collected.
    /// </summary>
    public static bool HasProvider(IServiceProvider services, string name) =>
        services.GetRequiredService<IServiceProviderIsKeyedService>().IsKeyedService(typeof(IRaftStorageCatalog), name);

    /// <summary>Whether a class of this silo is placed with the leaders of a provider.</summary>
    public static bool IsUsed(IServiceProvider services, string provider)
    {
        var grains = services.GetService<IClusterManifestProvider>()?.LocalGrainManifest.Grains.Values ?? [];
        return grains.Any(grain => grain.Properties.GetValueOrDefault(ProviderProperty) == provider);
    }

    /// <summary>The properties of a grain's type on one silo; null if the silo lacks the class.</summary>
    public static GrainProperties? PropertiesOn(GrainManifest silo, GrainType type) =>
        silo.Grains.GetValueOrDefault(
            GenericGrainType.TryParse(type, out var generic) ? generic.GetUnconstructedGrainType().GrainType : type
        );

    /// <summary>Writes the two names into the properties of a grain's type.</summary>
    public void WriteTo(Dictionary<string, string> properties)
    {
        properties[StateProperty] = StateName;
        properties[ProviderProperty] = ProviderName;
    }

    /// <inheritdoc/>
    public override void Initialize(GrainProperties properties)
    {
        base.Initialize(properties);
        StateName = properties.Properties[StateProperty];
        ProviderName = properties.Properties[ProviderProperty];
    }

    /// <inheritdoc/>
    public override void PopulateGrainProperties(
        IServiceProvider services,
        Type grainClass,
        GrainType grainType,
        Dictionary<string, string> properties
    )
    {
        base.PopulateGrainProperties(services, grainClass, grainType, properties);
        WriteTo(properties);
        if (!HasProvider(services, ProviderName))
        {
            properties[NoProviderProperty] = "true";
        }

        // A fallback for silos that don't know this strategy. RaftPlacementResolver goes by the two properties above.
        properties[WellKnownGrainTypeProperties.PlacementStrategy] = nameof(RandomPlacement);
    }
}
