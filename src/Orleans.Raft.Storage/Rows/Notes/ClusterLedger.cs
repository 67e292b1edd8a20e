using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Notes;

/// <summary>The ledger for the features that have no sections of their own.</summary>
internal sealed class ClusterLedger(IFeatureHost raft, bool waitsForRestore)
    : Ledger<ClusterNotes>(raft, waitsForRestore)
{
    /// <summary>The silo's ledger; null where a test supplies the groups, and there is no catalog.</summary>
    public static ClusterLedger? Of(IServiceProvider services) =>
        SuppliedGroups.Adapt(services.GetRequiredService<IRaftGroupFactory>()).IsOfCluster
            ? services.GetService<ClusterLedger>()
            : null;
}
