using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Admin;

/// <summary>Checks a grain type that a person has typed against the classes of the cluster's silos.</summary>
internal static class TypedGrainType
{
    /// <summary>Whether a silo has its class. The manifest lists a generic type without its arguments.</summary>
    public static bool HasClass(GrainKeys forms, string type)
    {
        var definition = type.Split('[')[0];
        return forms.ClassOf(type) is not null || AllOf(forms).Any(one => $"{one.Key}" == definition);
    }

    /// <summary>A sentence, after a blank, with the type that was probably meant; empty if this one has a class.</summary>
    public static string Hint(GrainKeys forms, string type)
    {
        if (HasClass(forms, type))
        {
            return "";
        }

        var typed = StemOf(type);
        foreach (var (known, properties) in AllOf(forms))
        {
            var stem = StemOf(properties.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.TypeName, ""));
            if (typed == stem || typed == $"i{stem}" || typed == StemOf($"{known}"))
            {
                return $" Did you mean the grain type '{known}'?";
            }
        }

        return " No silo has a class of this type. 'orleans-raft state types' lists the types.";
    }

    private static IEnumerable<KeyValuePair<GrainType, GrainProperties>> AllOf(GrainKeys forms) =>
        forms
            .Services.GetRequiredService<IClusterManifestProvider>()
            .Current.AllGrainManifests.SelectMany(static manifest => manifest.Grains);

    // Shop.CustomerGrain becomes customer.
    private static string StemOf(string name)
    {
        var simple = name.Split('.')[^1].ToLowerInvariant();
        return simple.EndsWith("grain", StringComparison.Ordinal) ? simple[..^"grain".Length] : simple;
    }
}
