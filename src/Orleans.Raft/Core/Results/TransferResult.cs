using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>
/// Outcome of a request to hand leadership over. Only the next leader's identity shows whether the transfer succeeded.
/// </summary>
/// <param name="IsAccepted">True when the transfer goes on, here or at the leader it was sent to.</param>
/// <param name="IsForwarded">True when the request went to the leader.</param>
/// <param name="Reason">Why it was refused.</param>
/// <param name="Leader">Leader this replica knows, or none.</param>
[Experimental("ORLEANSRAFT001")]
public readonly record struct TransferResult(bool IsAccepted, bool IsForwarded, RefusalReason Reason, ReplicaId Leader)
{
    /// <inheritdoc/>
    public override string ToString()
    {
        if (!IsAccepted)
        {
            return $"refused: {Reason}, leader {Leader}";
        }

        return IsForwarded ? "forwarded" : "accepted";
    }
}
