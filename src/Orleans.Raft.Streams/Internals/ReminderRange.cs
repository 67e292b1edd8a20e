using System.Reflection;

namespace Orleans.Raft;

/// <summary>The part of the ring that Orleans' reminder service has on this silo.</summary>
internal static class ReminderRange
{
    /// <summary>What a silo loses if <see cref="FindDifferences"/> finds some.</summary>
    public const string Loss = "After a restore, reminders start only with Orleans' next periodic refresh.";

    private static readonly PropertyInfo? Range = typeof(GrainService).GetProperty(
        "RingRange",
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic
    );

    /// <summary>Whether <see cref="Of"/> works on this release of Orleans.</summary>
    public static bool IsKnown => Range?.PropertyType == typeof(IRingRange);

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        IsKnown ? [] : ["GrainService lacks the property RingRange"];

    /// <summary>Reads it. Call it on the service's scheduler.</summary>
    public static IRingRange Of(GrainService service) => (IRingRange)Range!.GetValue(service)!;
}
