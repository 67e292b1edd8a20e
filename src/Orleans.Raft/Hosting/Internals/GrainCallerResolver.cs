using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Finds out for whom the running grain works, when its request has to wait in line (docs/monitoring.md#overload).
/// </summary>
/// <remarks>
/// Nothing repeats a grain's work while it deactivates, in a timer, or when Orleans calls it for a reminder, a stream
/// or a durable job. Calls of clients and of other grains can keep arriving without limit, so an overload must shed
/// them. No public API shows an activation's calls, and a call filter would run only after the activation has read its
/// state. So this class looks at the messages of Orleans' activation.
/// </remarks>
internal static class GrainCallerResolver
{
    /// <summary>What a silo loses if <see cref="FindDifferences"/> finds some.</summary>
    public const string Loss = "In an overload, deactivations and reminders are rejected as early as other work.";

    // A grain with more calls than this counts as an unknown caller.
    private const int MostCalls = 8;

    private static readonly Caller Unawaited = new(TimeLeft: TimeSpan.MaxValue);

    private static readonly Type? Activation = typeof(Silo).Assembly.GetType("Orleans.Runtime.ActivationData");
    private static readonly Type? Message = typeof(IClusterClient).Assembly.GetType("Orleans.Runtime.Message");
    private static readonly FieldInfo? Gate = FieldOf<Lock>("_lock");
    private static readonly FieldInfo? Running = FieldOf<IDictionary>("_runningRequests");
    private static readonly FieldInfo? Waiting = FieldOf<IList>("_waitingRequests");
    private static readonly PropertyInfo? State = Activation?.GetProperty("State");
    private static readonly PropertyInfo? Direction = Message?.GetProperty("Direction");
    private static readonly PropertyInfo? IsTimer = Message?.GetProperty("IsLocalOnly", typeof(bool));
    private static readonly PropertyInfo? Sender = Message?.GetProperty("SendingGrain", typeof(GrainId));
    private static readonly PropertyInfo? TimeToLive = Message?.GetProperty("TimeToLive", typeof(TimeSpan?));
    private static readonly object? Deactivating = ValueOf(State, "Deactivating");
    private static readonly object? OneWay = ValueOf(Direction, "OneWay");

    // So it is in Orleans 10.3, which also lacks this public method.
    private static readonly bool IsItsOwnLock = typeof(IMembershipTable).GetMethod("ReadAllAsync") is null;

    private static readonly bool IsSupported =
        (Gate is not null || IsItsOwnLock)
        && !new object?[] { IsTimer, Sender, TimeToLive, Deactivating, OneWay }.Contains(null)
        && Running?.FieldType.GenericTypeArguments.FirstOrDefault() == Message
        && Waiting?.FieldType.GenericTypeArguments is [var entry]
        && entry.IsAssignableTo(typeof(ITuple))
        && entry.GenericTypeArguments.FirstOrDefault() == Message;

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider _) =>
        IsSupported ? [] : ["Raft does not find the calls of an activation"];

    /// <summary>Finds the caller of the grain that runs on the calling thread.</summary>
    public static Func<Caller> FinderOf(IServiceProvider services)
    {
        // Resolved late, since it needs the call filters, which may need Raft.
        var running = new Lazy<IGrainContextAccessor?>(services.GetService<IGrainContextAccessor>);
        return () => Of(running.Value?.GrainContext);
    }

    /// <summary>
    /// Whether a grain gets no further calls, and deactivates when those that are running have ended.
    /// </summary>
    public static bool IsDeactivating(IGrainContext grain) =>
        IsSupported && grain.GetType() == Activation && Deactivating!.Equals(State!.GetValue(grain));

    /// <summary>The caller of a grain; an unknown one outside of grains.</summary>
    public static Caller Of(IGrainContext? grain)
    {
        if (!IsSupported || grain?.GetType() != Activation)
        {
            return default;
        }

        if (Gate is null)
        {
            lock (grain!)
            {
                return Of_Locked(grain);
            }
        }

        lock ((Lock)Gate.GetValue(grain)!)
        {
            return Of_Locked(grain!);
        }
    }

    private static Caller Of_Locked(IGrainContext grain)
    {
        if (Running!.GetValue(grain) is IDictionary { Count: > 0 } running)
        {
            // A call goes on after its caller's timeout, and a rejection would then reach no one.
            var caller = OfAll(running.Keys);
            return caller.TimeLeft <= TimeSpan.Zero ? Unawaited : caller;
        }

        // Calls that wait for a grain which deactivates go to its next activation.
        return !Deactivating!.Equals(State!.GetValue(grain)) && Waiting!.GetValue(grain) is IList { Count: > 0 } waiting
            ? OfAll(waiting)
            : Caller.Unrepeated;
    }

    // Any of the calls may depend on the request, so the one that waits longest decides.
    private static Caller OfAll(ICollection messages)
    {
        if (messages.Count > MostCalls)
        {
            return default;
        }

        var longest = new Caller(TimeLeft: TimeSpan.Zero);
        foreach (var entry in messages)
        {
            var caller = OfMessage(entry is ITuple queued ? queued[0]! : entry);
            if (caller.IsUnrepeated)
            {
                return caller;
            }

            if (caller.TimeLeft is null || caller.TimeLeft > longest.TimeLeft)
            {
                longest = caller;
            }
        }

        return longest;
    }

    private static Caller OfMessage(object message)
    {
        if (IsTimer!.GetValue(message) is true || ((GrainId)Sender!.GetValue(message)!).IsSystemTarget())
        {
            return Caller.Unrepeated;
        }

        if (OneWay!.Equals(Direction!.GetValue(message)))
        {
            return Unawaited;
        }

        return new Caller(TimeLeft: (TimeSpan?)TimeToLive!.GetValue(message));
    }

    private static FieldInfo? FieldOf<T>(string name) =>
        Activation?.GetField(name, BindingFlags.Instance | BindingFlags.NonPublic) is { } found
        && found.FieldType.IsAssignableTo(typeof(T))
            ? found
            : null;

    private static object? ValueOf(PropertyInfo? property, string name) =>
        property is { PropertyType: { IsEnum: true } type } && Enum.TryParse(type, name, out var value) ? value : null;
}
