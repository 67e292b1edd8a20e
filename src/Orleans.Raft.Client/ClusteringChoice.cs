using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Whether a process uses Raft clustering. <c>UseRaft</c> must register it before it can know whether a later call adds
/// another clustering, as Orleans' test clusters do. Orleans takes the one that was registered last. So the services of
/// Raft clustering look at the registrations when they are created, and stay idle if it has lost and has no voters.
/// </summary>
internal static class ClusteringChoice
{
    /// <summary>Whether the last registration of the membership table, or of the list of gateways, is Raft's.</summary>
    public static bool IsRaft<TProvider>(IServiceCollection registered) => IsRaft(Last<TProvider>(registered));

    /// <summary>Whether the services of Raft clustering have nothing to do.</summary>
    public static bool IsIdle<TProvider>(IServiceCollection registered, IServiceProvider services) =>
        !IsRaft<TProvider>(registered)
        && services.GetRequiredService<IOptions<RaftClusteringOptions>>().Value.Voters.Count == 0;

    /// <summary>Adds Raft clustering unless it is there, and leaves an earlier choice of another one in force.</summary>
    public static void KeepEarlier<TProvider>(IServiceCollection services, Action addRaft)
    {
        var earlier = Last<TProvider>(services);
        if (IsRaft(earlier))
        {
            return;
        }

        addRaft();
        if (earlier is not null)
        {
            services.Remove(earlier);
            services.Add(earlier);
        }
    }

    private static ServiceDescriptor? Last<TProvider>(IServiceCollection services) =>
        services.LastOrDefault(static one => one.ServiceType == typeof(TProvider) && !one.IsKeyedService);

    private static bool IsRaft(ServiceDescriptor? provider) =>
        OwnAssemblies.Contains(provider?.ImplementationFactory?.Method.Module.Assembly);
}

/// <summary>Stands in for the validator of a Raft clustering that is idle.</summary>
internal sealed class IdleClustering : IConfigurationValidator
{
    /// <inheritdoc/>
    public void ValidateConfiguration() { }
}
