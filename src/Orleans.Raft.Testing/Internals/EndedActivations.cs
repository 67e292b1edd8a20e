using System.Reflection;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Testing;

/// <summary>
/// Removes activations that have ended from Orleans' list. Orleans starts an activation before it lists it, or joins
/// it to the pool of a stateless worker. One whose constructor throws can end in between. It, or its pool, then stays
/// listed, and answers calls with that exception.
/// </summary>
internal static class EndedActivations
{
    private static readonly MethodInfo? RemoveTarget = typeof(Silo)
        .Assembly.GetType(LocalActivations.TypeName)
        ?.GetMethod(nameof(RemoveTarget), [typeof(IGrainContext)]);

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences() =>
        RemoveTarget is null ? [$"{LocalActivations.TypeName} lacks {nameof(RemoveTarget)}(IGrainContext)"] : [];

    /// <summary>False if the silo does not list it.</summary>
    public static bool TryUnlist(IServiceProvider silo, IGrainContext ended) =>
        RemoveTarget?.Invoke(LocalActivations.DirectoryOf(silo), [ended]) is true;
}
