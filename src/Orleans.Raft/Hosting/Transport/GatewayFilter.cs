using System.Collections.Concurrent;
using System.Reflection;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Keeps external clients away from Orleans' own services (docs/safety/history.md#external-clients).
/// <para>
/// The gateway passes a client's call on to any target, and many of Orleans' interfaces are public. With them, a client
/// could stop the reminder service, write the membership table, or confirm one half of a transaction. So a call of
/// Orleans' own code counts as management, unless it is listed here as one that an application's client needs. What a
/// later Orleans adds is therefore closed. The application's grains, extensions and grain services are not restricted.
/// </para>
/// </summary>
internal sealed class GatewayFilter(ClientGuard guard) : IIncomingGrainCallFilter
{
    private readonly ConcurrentDictionary<Assembly, bool> _isOfOrleans = new();

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) => RejectAsync(context) ?? context.Invoke();

    /// <summary>
    /// Rejects a call; null if it may run. On a silo with a lease, the lease's filter calls this, because each
    /// registered filter adds an async method to every call.
    /// </summary>
    public Task? RejectAsync(IIncomingGrainCallContext context)
    {
        if (context.SourceId is { } sender && ClientGuard.IsExternal(sender) && IsManagement(context))
        {
            return guard.RejectManagementAsync(context);
        }

        return null;
    }

    /// <summary>Whether an application's client needs this method of one of Orleans' interfaces.</summary>
    private static bool IsForClients(string contract, string method) =>
        contract switch
        {
            // What the client's runtime calls by itself.
            "IClusterManifestSystemTarget" or "IAsyncEnumerableGrainExtension" => true,
            "IGrainCallCancellationExtension" or "ICancellationSourcesExtension" => true,

            // A client publishes and subscribes. The pulling agents do the rest.
            "IBroadcastChannelConsumerExtension" => true,
            "IMemoryStreamQueueGrain" => method is "Enqueue",
            "IPubSubRendezvousGrain" => method
                is not ("RegisterProducer" or "UnregisterProducer" or "FaultSubscription"),

            // A client starts the commit of its own transactions. Only their grains may tell each other the outcome.
            "ITransactionManagerExtension" => method is "PrepareAndCommit",
            "ITransactionalResourceExtension" => method is "Prepare" or "CommitReadOnly" or "Abort",

            // A deactivated grain returns with its next call, and a reminder's method is the application's.
            "IGrainManagementExtension" or "IRemindable" => true,
            "IManagementGrain" => method.StartsWith("Get", StringComparison.Ordinal)
                || method is "DeactivateGrain" or "ForceActivationCollection" or "ForceRuntimeStatisticsCollection",

            // Only the silos of Orleans' test cluster have it.
            "ITestHooks" => true,
            _ => false,
        };

    // The dashboard and the packages for tests are added on purpose, and their clients call their grains.
    private static bool HasServices(Assembly assembly) =>
        assembly.IsDefined(typeof(FrameworkPartAttribute))
        && assembly.GetName().Name is { } name
        && !name.Contains(".Dashboard", StringComparison.Ordinal)
        && !name.Contains(".Test", StringComparison.Ordinal);

    private bool IsManagement(IIncomingGrainCallContext call)
    {
        var contract = call.InterfaceMethod.DeclaringType!;
        if (!IsOfOrleans(contract))
        {
            return false;
        }

        // A grain's own interface may extend a plain one of Orleans, such as IAsyncObserver<T>.
        var isOfApplication = !contract.IsAssignableTo(typeof(IAddressable)) && !IsOfOrleans(call.Grain.GetType());
        return !isOfApplication && !IsForClients(contract.Name, call.InterfaceMethod.Name);
    }

    private bool IsOfOrleans(Type type) => _isOfOrleans.GetOrAdd(type.Assembly, HasServices);
}
