using System.Reflection;

namespace Orleans.Raft;

/// <summary>Tells the grains, services and types of these packages from those of an application.</summary>
internal static class OwnAssemblies
{
    public static bool Contains(Assembly? assembly) =>
        assembly?.GetName().Name
            is "Orleans.Raft"
                or "Orleans.Raft.Admin"
                or "Orleans.Raft.Client"
                or "Orleans.Raft.Clustering"
                or "Orleans.Raft.Engine"
                or "Orleans.Raft.Rows"
                or "Orleans.Raft.Storage"
                or "Orleans.Raft.Streams";
}
