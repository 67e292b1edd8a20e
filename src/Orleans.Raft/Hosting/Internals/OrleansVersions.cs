using System.Reflection;

namespace Orleans.Raft.Hosting;

/// <summary>
/// The versions of the Orleans that runs. Its assemblies use each other's internals, so they should have one version.
/// NuGet does not see to that: a package that only Orleans.Raft asks for stays at the oldest version that it accepts.
/// That is the only mixture that is tested.
/// </summary>
internal static class OrleansVersions
{
    // What our packages bring beside Orleans' server. In the oldest version, these work with each tested server.
    private static readonly string[] LeftBehind =
    [
        "DurableJobs",
        "EventSourcing",
        "Journaling",
        "Reminders",
        "Streaming",
        "TestingHost",
        "Transactions",
    ];

    private static readonly Version Oldest = Declared("OldestOrleans");

    /// <summary>The newest version that this release was tested with.</summary>
    public static Version Tested { get; } = Declared("TestedOrleans");

    /// <summary>The version of Orleans' runtime.</summary>
    public static Version Running { get; } = Of(typeof(Silo).Assembly);

    /// <summary>Orleans' own assemblies in this process. Other authors also begin names with "Orleans".</summary>
    public static IEnumerable<(string Name, Version Version)> Loaded() =>
        from assembly in AppDomain.CurrentDomain.GetAssemblies()
        let name = assembly.GetName().Name ?? ""
        where name.StartsWith("Orleans.", StringComparison.Ordinal)
        where ProductOf(assembly) == ProductOf(typeof(Silo).Assembly)
        select (name, Of(assembly));

    /// <summary>What is doubtful about the versions of these assemblies, each with its remedy.</summary>
    public static IEnumerable<string> Judge(IReadOnlyCollection<(string Name, Version Version)> assemblies)
    {
        var newest = assemblies.Max(static one => one.Version);
        string[] older =
        [
            .. assemblies
                .Where(one => one.Version < newest)
                .Where(one => newest > Tested || !IsLeftBehind(one.Name, one.Version))
                .Select(static one => $"Microsoft.{one.Name} ({one.Version})")
                .Distinct()
                .Order(StringComparer.Ordinal),
        ];
        if (older is not [])
        {
            yield return "Orleans' assemblies differ in version, although they use each other's internals. Reference "
                + $"these packages in version {newest}, like the others: {string.Join(", ", older)}.";
        }

        if (newest > Tested)
        {
            yield return $"Orleans {newest} is newer than {Tested}, the last version that this release of Orleans.Raft "
                + "was tested with. Try it before production, and upgrade Orleans.Raft when a release has tested it.";
        }
    }

    /// <summary>
    /// The numbers of a text such as "10.4.2-alpha.1. Commit Hash: …". Some packages are always prereleases.
    /// </summary>
    public static Version Parse(string? text) =>
        Version.TryParse(text?.Split('-', '+', ' ')[0].TrimEnd('.'), out var version) ? version : new Version(0, 0, 0);

    private static bool IsLeftBehind(string assembly, Version version) =>
        version == Oldest && LeftBehind.Contains(assembly.Split('.', 2)[^1]);

    private static Version Declared(string key) =>
        Parse(
            typeof(OrleansVersions)
                .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
                .Single(one => one.Key == key)
                .Value
        );

    private static Version Of(Assembly assembly) =>
        Parse(assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion);

    private static string? ProductOf(Assembly assembly) =>
        assembly.GetCustomAttribute<AssemblyProductAttribute>()?.Product;
}
