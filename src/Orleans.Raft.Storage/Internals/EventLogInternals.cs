using System.Reflection;
using Orleans.EventSourcing;
using Orleans.EventSourcing.Common;

namespace Orleans.Raft;

/// <summary>The part of an event-sourced grain that writes its events, which Orleans shows to no other class.</summary>
internal static class EventLogInternals<TView, TEvent>
    where TView : class, new()
    where TEvent : class
{
    private const BindingFlags Hidden = BindingFlags.Instance | BindingFlags.NonPublic;

    /// <summary>The grain's adaptor; null if this release of Orleans differs.</summary>
    public static PropertyInfo? Adaptor { get; } =
        typeof(JournaledGrain<TView, TEvent>).GetProperty("LogViewAdaptor", Hidden) is { CanWrite: true } found
        && found.PropertyType == typeof(ILogViewAdaptor<TView, TEvent>)
            ? found
            : null;

    /// <summary>Makes an adaptor drop its unconfirmed events; null if this release of Orleans differs.</summary>
    public static MethodInfo? DropEvents { get; } =
        typeof(PrimaryBasedLogViewAdaptor<TView, TEvent, SubmissionEntry<TEvent>>).GetMethod(
            "ResetTentativeState",
            Hidden,
            []
        );
}

/// <inheritdoc cref="EventLogInternals{TView, TEvent}"/>
internal static class EventLogInternals
{
    /// <summary>What a silo loses if <see cref="FindDifferences"/> finds some.</summary>
    public const string Loss = "An event-sourced grain has no outbox, and hangs on a write that can never succeed.";

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services)
    {
        if (EventLogInternals<object, object>.Adaptor is null)
        {
            return ["JournaledGrain has no property LogViewAdaptor"];
        }

        if (EventLogInternals<object, object>.DropEvents is null)
        {
            return ["PrimaryBasedLogViewAdaptor has no method ResetTentativeState"];
        }

        return [];
    }
}
