using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime.GrainDirectory;

namespace Orleans.Hosting;

/// <summary>Registers single activation.</summary>
public static class RaftSingleActivationHostingExtensions
{
    /// <summary>
    /// Gives every grain one activation. With Raft clustering, grains that have a Raft state have that without this call.
    /// It costs availability: without a majority of the clustering voters, the silos serve no grain calls at all.
    /// Stateless workers still have several activations. Call it on all silos, after <c>UseRaftClustering</c>; the
    /// guarantee holds once every silo runs with it.
    /// </summary>
    /// <example>
    /// <code>
    /// siloBuilder
    ///     .UseRaftClustering(clustering =&gt; clustering.Voters["s1"] = "10.0.0.1:11311")
    ///     .UseRaftSingleActivation();
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets the options; may be null.</param>
    /// <exception cref="InvalidOperationException"><c>UseRaftClustering</c> was not called before.</exception>
    public static ISiloBuilder UseRaftSingleActivation(
        this ISiloBuilder builder,
        Action<RaftSingleActivationOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        var services = builder.Services;
        if (configure is not null)
        {
            services.Configure(configure);
        }

        if (services.Has<SharedGrainDirectory>())
        {
            return builder;
        }

        if (!services.Has<ClusteringNode>())
        {
            throw new InvalidOperationException(
                "UseRaftSingleActivation needs the voters of UseRaftClustering. Call UseRaftClustering before it."
            );
        }

        // Configuration and code may both have asked for it.
        if (!services.Has<LeaseRegistration.AllGrains>())
        {
            services.AddSingleton<LeaseRegistration.AllGrains>();
            services.RelyOnOrleans(OrleansInternals.Feature, OrleansInternals.FindDifferences);
            services.TryAddSingleton<IGrainDirectoryCache>(DirectMappedCache.Create);
        }

        var last = services.Last(static service => service.ServiceType == typeof(IIncomingGrainCallFilter));
        var isChecked =
            last.ImplementationType == typeof(LeaseFilter) || last.ImplementationType == typeof(LateLeaseFilter);
        return isChecked ? builder : builder.AddIncomingGrainCallFilter<LateLeaseFilter>();
    }
}
