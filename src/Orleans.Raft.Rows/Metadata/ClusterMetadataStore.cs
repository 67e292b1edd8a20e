using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Metadata;

/// <summary>The metadata store for the features that have no sections of their own.</summary>
internal sealed class ClusterMetadataStore(IFeatureHost raft, bool waitsForRestore)
    : MetadataStore<ClusterMetadata>(raft, waitsForRestore)
{
    /// <summary>The silo's metadata store; null where a test supplies the groups, and there is no catalog.</summary>
    public static ClusterMetadataStore? Of(IServiceProvider services) =>
        IFamilyCatalog.Of(services.GetRequiredService<IRaftGroupFactory>()).IsOfCluster
            ? services.GetService<ClusterMetadataStore>()
            : null;

    /// <summary>Whether a restore has begun and is not complete, as far as the silo knows.</summary>
    public static bool IsRestoring(IServiceProvider services) =>
        Of(services)?.Known.Restore is { Stage: not RestoreStage.Complete };
}
