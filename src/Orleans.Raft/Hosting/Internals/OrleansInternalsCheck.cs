using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Hosting;

/// <summary>Internals of Orleans that a feature relies on.</summary>
/// <param name="Feature">The feature, as users know it.</param>
/// <param name="FindDifferences">Describes what the silo's Orleans lacks of them, or has in another form.</param>
/// <param name="Loss">What works less well without them; null if the silo must not start then.</param>
internal sealed record OrleansInternalsDependency(
    string Feature,
    Func<IServiceProvider, IEnumerable<string>> FindDifferences,
    string? Loss = null
);

/// <summary>
/// Compares, before a silo starts, all internals of Orleans that its features rely on with the Orleans that it runs on
/// (docs/internals/safety.md#orleans-internals). A class that uses some has a method <c>FindDifferences</c>, which its
/// feature passes to <see cref="OrleansInternalsCheckExtensions.RelyOnOrleans"/>. Tidy finds the classes that don't.
/// </summary>
internal sealed partial class OrleansInternalsCheck(
    IEnumerable<OrleansInternalsDependency> reliances,
    IServiceProvider services,
    ILogger<RaftHost> logger
) : IConfigurationValidator
{
    private const string TestedVersion = "10.4.2";

    private static string? Version =>
        typeof(Silo).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion;

    /// <summary>The error for features that can't do without what differs.</summary>
    public static OrleansConfigurationException Unsupported(params IEnumerable<(string Feature, string Text)> found) =>
        new(
            string.Concat(
                found.Select(static one =>
                    $"{one.Feature} cannot give its guarantees on Orleans {Version}, whose internals differ from those "
                    + $"that it relies on: {one.Text}. "
                )
            )
                + $"Use Orleans {TestedVersion} with its own prerelease packages, or a release of Orleans.Raft that "
                + "supports this version, or do without the feature."
        );

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        var refused = new List<(string, string)>();
        foreach (var (feature, findDifferences, loss) in reliances.Distinct())
        {
            var differences = string.Join("; ", findDifferences(services));
            if (differences.Length > 0 && loss is null)
            {
                refused.Add((feature, differences));
            }
            else if (differences.Length > 0)
            {
                LogDiffering(logger, feature, Version, differences, loss!);
            }
        }

        if (refused.Count > 0)
        {
            throw Unsupported(refused);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.OrleansDiffers,
        Level = LogLevel.Warning,
        Message = "{Feature} relies on internals that differ in Orleans {Version}: {Differences}. {Loss} Upgrade Orleans.Raft."
    )]
    private static partial void LogDiffering(
        ILogger logger,
        string feature,
        string? version,
        string differences,
        string loss
    );
}

/// <summary>Adds to the <see cref="OrleansInternalsCheck"/>.</summary>
internal static class OrleansInternalsCheckExtensions
{
    /// <summary>Adds an <see cref="OrleansInternalsDependency"/>.</summary>
    public static void RelyOnOrleans(
        this IServiceCollection services,
        string feature,
        Func<IServiceProvider, IEnumerable<string>> findDifferences,
        string? loss = null
    )
    {
        services.AddSingleton(new OrleansInternalsDependency(feature, findDifferences, loss));
        services.TryAddEnumerable(ServiceDescriptor.Transient<IConfigurationValidator, OrleansInternalsCheck>());
    }
}
