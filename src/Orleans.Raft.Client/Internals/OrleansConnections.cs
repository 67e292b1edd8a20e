using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Messaging;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The connections of a silo or client to silos, and the calls that wait for an answer on them. Orleans keeps both
/// internal. Use it only if <see cref="AreKnown"/>.
/// </summary>
internal sealed class OrleansConnections(IServiceProvider services)
{
    public const string Feature = "Failure detection";
    public const string Loss = "EvictAfter has no effect, and calls to a dead silo wait for their response timeout.";

    private static readonly Member Silence = new(
        "Orleans.Runtime.Messaging.ConnectionManager",
        "GetElapsedSinceLastMessageReceived",
        typeof(TimeSpan?)
    );
    private static readonly Member Close = new(Silence.Service, "CloseAsync", typeof(Task));
    private static readonly Member Break = new(
        "Orleans.Runtime.IRuntimeClient",
        "BreakOutstandingMessagesToSilo",
        typeof(void)
    );
    private static readonly Member Mask = new(
        "Orleans.Messaging.GatewayManager",
        "MarkAsUnavailableForSend",
        typeof(void)
    );

    /// <summary>Whether this release of Orleans has all that the class uses.</summary>
    public bool AreKnown { get; } = !FindDifferences(services).Any();

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        from member in (Member[])(Has(services, typeof(ILocalSiloDetails)) ? [Silence, Close, Break] : [Break, Mask])
        where member.Method?.ReturnType != member.Result || !Has(services, member.Method.ReflectedType!)
        select $"no service {member.Service} has {member.Name}(SiloAddress)";

    /// <summary>The time since a silo's last message; null if no open connection has brought one.</summary>
    public TimeSpan? SilenceOf(SiloAddress silo) => (TimeSpan?)Call(Silence, silo);

    /// <summary>Closes the connections to a silo. They take no further message once this method has returned.</summary>
    public Task CloseAsync(SiloAddress silo) => (Task)Call(Close, silo)!;

    /// <summary>Ends the pending calls to a silo or through a gateway with a <see cref="SiloUnavailableException"/>.</summary>
    public void FailCalls(SiloAddress silo) => Call(Break, silo);

    /// <summary>Makes a client send no more calls through a gateway, but keep its connection for the answers.</summary>
    public void Drain(SiloAddress gateway) => Call(Mask, gateway);

    private static bool Has(IServiceProvider services, Type service) =>
        services.GetService<IServiceProviderIsService>()?.IsService(service) is not false;

    // Resolved late, because these services depend on the membership table or on the list of gateways.
    private object? Call(Member member, SiloAddress silo) =>
        member.Method!.Invoke(services.GetRequiredService(member.Method.ReflectedType!), [silo]);

    private sealed record Member(string Service, string Name, Type Result)
    {
        public MethodInfo? Method { get; } =
            typeof(IGatewayListProvider).Assembly.GetType(Service)?.GetMethod(Name, [typeof(SiloAddress)]);
    }
}
