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
/// (docs/safety/voters.md#orleans-internals). A class that uses some has a method <c>FindDifferences</c>, which its
/// feature passes to <see cref="OrleansInternalsCheckExtensions.RelyOnOrleans"/>. Tidy finds the classes that don't.
/// The check also warns of the <see cref="OrleansVersions"/>.
/// </summary>
internal sealed partial class OrleansInternalsCheck(
    IEnumerable<OrleansInternalsDependency> reliances,
    IServiceProvider services,
    ILogger<RaftHost> logger
) : IConfigurationValidator
{
    private static string Version => $"{OrleansVersions.Running}";

    /// <summary>The error for features that can't do without what differs.</summary>
    public static OrleansConfigurationException Unsupported(params IEnumerable<(string Feature, string Text)> found) =>
        new(
            string.Concat(
                found.Select(static one =>
                    $"{one.Feature} cannot give its guarantees on Orleans {Version}, whose internals differ from those "
                    + $"that it relies on: {one.Text}. "
                )
            )
                + $"Use Orleans {OrleansVersions.Tested}, the last version that is known to work, for all of its packages. "
                + "Or use a release of Orleans.Raft that supports this version, or do without the feature."
        );

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        foreach (var doubt in OrleansVersions.Judge([.. OrleansVersions.Loaded()]))
        {
            LogVersions(logger, doubt);
        }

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

    [LoggerMessage(EventId = (int)RaftEvent.OrleansVersion, Level = LogLevel.Warning, Message = "{Problem}")]
    private static partial void LogVersions(ILogger logger, string problem);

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
