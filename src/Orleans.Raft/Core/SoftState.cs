using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>Volatile state that the host gets with each change: the leader and this replica's role.</summary>
/// <param name="Leader">Known leader, or none.</param>
/// <param name="Role">This replica's role.</param>
[Experimental("ORLEANSRAFT001")]
public readonly record struct SoftState(ReplicaId Leader, RaftRole Role)
{
    /// <inheritdoc/>
    public override string ToString() => $"Lead:{Leader.Value} State:State{Role}";
}
