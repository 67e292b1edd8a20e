using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Hosting;

/// <summary>Sets up a client in one call.</summary>
public static class RaftSetupClientBuilderExtensions
{
    /// <summary>
    /// Connects to silos that call <c>UseRaft</c>. It reads <c>Orleans:Clustering:Voters</c>,
    /// <c>Orleans:Clustering:Secret</c> and <c>Orleans:ServiceId</c>. Without them, it connects to a silo on this machine
    /// that has no settings either. If the program adds another clustering provider, the client uses that one.
    /// </summary>
    /// <example>
    /// <code>
    /// clientBuilder.UseRaft();
    /// </code>
    /// </example>
    /// <param name="builder">The client.</param>
    /// <param name="configure">Gives the settings in code.</param>
    /// <exception cref="OrleansConfigurationException">Thrown at the client's start, outside the environment
    /// <c>Development</c>, if it has a secret and no voters.</exception>
    public static IClientBuilder UseRaft(this IClientBuilder builder, Action<RaftSetupOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var services = builder.Services;
        ClusteringChoice.KeepEarlier<IGatewayListProvider>(services, () => builder.UseRaftClustering());
        RaftSetup.Apply(services, configure);
        services
            .AddOptions<RaftClusteringOptions>()
            .PostConfigure<IServiceProvider>(
                (clustering, provider) =>
                    Complete(clustering, ClusteringChoice.IsRaft<IGatewayListProvider>(services), provider)
            );
        return builder;
    }

    private static void Complete(RaftClusteringOptions clustering, bool isRaft, IServiceProvider services)
    {
        if (!isRaft || clustering.Voters.Count > 0)
        {
            return;
        }

        if (!string.IsNullOrEmpty(clustering.Secret) && !RaftSetup.IsDevelopment(services))
        {
            throw new OrleansConfigurationException($"UseRaft needs this setting:{RaftSetup.AskForVoters()}");
        }

        clustering.Voters[RaftOptions.UnnamedSilo] = $"127.0.0.1:{RaftSetup.VoterPort}";
    }
}
