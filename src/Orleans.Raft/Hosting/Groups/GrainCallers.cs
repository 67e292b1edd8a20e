using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>Finds out for whom the running grain works, when its request has to wait in line (docs/overload.md).</summary>
/// <remarks>
/// A rejection is of use only to a caller that gets it and can try again. A grain has such a caller while it runs, or
/// activates for, a two-way call of a client or of another grain. It has none while it deactivates, in a timer or a
/// one-way call, after its caller's timeout, or when Orleans calls it for a reminder, a stream or a durable job. No public
/// API shows an activation's calls, and a call filter would run only after the activation has read its state. So this
/// class looks at the messages of Orleans' activation.
/// </remarks>
internal static class GrainCallers
{
    /// <summary>What a silo loses if <see cref="FindDifferences"/> finds some.</summary>
    public const string Loss = "In an overload, deactivations and reminders are rejected as early as other work.";

    // A reentrant grain with more calls than this counts as an unknown caller.
    private const int MostCalls = 8;

    private static readonly Type? Activation = typeof(Silo).Assembly.GetType("Orleans.Runtime.ActivationData");
    private static readonly Type? Message = typeof(IClusterClient).Assembly.GetType("Orleans.Runtime.Message");
    private static readonly FieldInfo? Gate = FieldOf<Lock>("_lock");
    private static readonly FieldInfo? Running = FieldOf<IDictionary>("_runningRequests");
    private static readonly FieldInfo? Waiting = FieldOf<IList>("_waitingRequests");
    private static readonly PropertyInfo? State = Activation?.GetProperty("State");
    private static readonly PropertyInfo? Direction = Message?.GetProperty("Direction");
    private static readonly PropertyInfo? Sender = Message?.GetProperty("SendingGrain", typeof(GrainId));
    private static readonly PropertyInfo? TimeToLive = Message?.GetProperty("TimeToLive", typeof(TimeSpan?));
    private static readonly object? Deactivating = ValueOf(State, "Deactivating");
    private static readonly object? OneWay = ValueOf(Direction, "OneWay");

    private static readonly bool IsSupported =
        !new object?[] { Gate, Sender, TimeToLive, Deactivating, OneWay }.Contains(null)
        && Running?.FieldType.GenericTypeArguments.FirstOrDefault() == Message
        && Waiting?.FieldType.GenericTypeArguments is [var entry]
        && entry.IsAssignableTo(typeof(ITuple))
        && entry.GenericTypeArguments.FirstOrDefault() == Message;

    /// <summary>For the <see cref="OrleansCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider _) =>
        IsSupported ? [] : ["Raft does not find the calls of an activation"];

    /// <summary>Finds the caller of the grain that runs on the calling thread.</summary>
    public static Func<Caller> FinderOf(IServiceProvider services)
    {
        // Resolved late, since it needs the call filters, which may need Raft.
        var running = new Lazy<IGrainContextAccessor?>(services.GetService<IGrainContextAccessor>);
        return () => Of(running.Value?.GrainContext);
    }

    /// <summary>The caller of a grain; an unknown one outside of grains.</summary>
    public static Caller Of(IGrainContext? grain)
    {
        if (!IsSupported || grain?.GetType() != Activation)
        {
            return default;
        }

        lock ((Lock)Gate!.GetValue(grain)!)
        {
            if (Running!.GetValue(grain) is IDictionary { Count: > 0 } running)
            {
                return running.Count > MostCalls ? default : OfRunning(running.Keys);
            }

            // Calls that wait for a grain which deactivates go to its next activation.
            return
                !Deactivating!.Equals(State!.GetValue(grain))
                && Waiting!.GetValue(grain) is IList and [ITuple first, ..]
                ? OfMessage(first[0]!)
                : Caller.Unrepeated;
        }
    }

    // Any of the calls may have made the request, so the one that waits longest decides.
    private static Caller OfRunning(ICollection messages)
    {
        var longest = new Caller(TimeLeft: TimeSpan.Zero);
        foreach (var message in messages)
        {
            var caller = OfMessage(message);
            if (caller.IsUnrepeated || caller.TimeLeft <= TimeSpan.Zero)
            {
                return Caller.Unrepeated;
            }

            longest = caller.TimeLeft is null || caller.TimeLeft > longest.TimeLeft ? caller : longest;
        }

        return longest;
    }

    private static Caller OfMessage(object message) =>
        OneWay!.Equals(Direction!.GetValue(message)) || ((GrainId)Sender!.GetValue(message)!).IsSystemTarget()
            ? Caller.Unrepeated
            : new Caller(TimeLeft: (TimeSpan?)TimeToLive!.GetValue(message));

    private static FieldInfo? FieldOf<T>(string name) =>
        Activation?.GetField(name, BindingFlags.Instance | BindingFlags.NonPublic) is { } found
        && found.FieldType.IsAssignableTo(typeof(T))
            ? found
            : null;

    private static object? ValueOf(PropertyInfo? property, string name) =>
        property is { PropertyType: { IsEnum: true } type } && Enum.TryParse(type, name, out var value) ? value : null;
}
