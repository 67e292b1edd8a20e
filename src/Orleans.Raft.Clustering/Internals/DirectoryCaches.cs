using System.Reflection;
using Orleans.Runtime.GrainDirectory;

namespace Orleans.Raft;

/// <summary>
/// Orleans' caches of where grains are. Orleans trusts an entry until its silo is dead, but a stopping silo rejects
/// calls a moment before that. Forgetting an entry is always safe: the next call asks the directory.
/// </summary>
internal sealed class DirectoryCaches(IServiceProvider services)
{
    private static readonly FieldInfo?[] Fields = [FieldOf("LocalGrainDirectory"), FieldOf("CachedGrainLocator")];

    /// <summary>For the check of Orleans' internals.</summary>
    public static IEnumerable<string> FindDifferences() =>
        Fields.Contains(null) ? ["the caches of the grain directory are not where they were"] : [];

    /// <summary>Forgets the grains on some silos.</summary>
    public void Forget(IReadOnlySet<SiloAddress> silos)
    {
        if (silos.Count == 0)
        {
            return;
        }

        foreach (var field in Fields.OfType<FieldInfo>())
        {
            var cache = services.GetService(field.DeclaringType!) is { } owner
                ? field.GetValue(owner) as IGrainDirectoryCache
                : null;
            foreach (var (address, _) in cache?.KeyValues ?? [])
            {
                if (address.SiloAddress is { } silo && silos.Contains(silo))
                {
                    cache!.Remove(address);
                }
            }
        }
    }

    private static FieldInfo? FieldOf(string owner) =>
        typeof(Silo)
            .Assembly.GetType($"Orleans.Runtime.GrainDirectory.{owner}")
            ?.GetFields(BindingFlags.Instance | BindingFlags.NonPublic)
            .FirstOrDefault(static one => one.FieldType == typeof(IGrainDirectoryCache));
}
