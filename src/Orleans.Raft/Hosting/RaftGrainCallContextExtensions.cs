using Orleans.Raft.Hosting;

namespace Orleans.Hosting;

/// <summary>Lets a grain call filter recognize the calls that Raft makes for itself.</summary>
public static class RaftGrainCallContextExtensions
{
    /// <summary>
    /// Whether a call is one that silos make to replicate data. Such calls have no request context, so a filter that
    /// demands a user or a tenant must let them pass. Raft itself rejects them when an external client makes them.
    /// Calls of <c>IRaftManagementGrain</c> are not internal, and should be authorized like your own.
    /// </summary>
    /// <param name="context">The call, in an incoming or an outgoing filter.</param>
    public static bool IsRaftInternalCall(this IGrainCallContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        var called = context.Request.GetInterfaceType();
        return called == typeof(IRaftEndpoint) || called == typeof(IReplicaGrain);
    }
}
