using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>
/// Answer to a read: local state is fresh enough once <paramref name="Index"/> is applied (thesis §6.4). May instead be
/// a refusal.
/// </summary>
/// <param name="Index">What must be applied first.</param>
/// <param name="Context">The request's context.</param>
/// <param name="Reason">None for an answer; otherwise why the read was refused. Then ask again with a new
/// context.</param>
[Experimental("ORLEANSRAFT001")]
public readonly record struct ReadState(long Index, long Context, RefusalReason Reason = RefusalReason.None)
{
    /// <summary>True when no answer will come under this context.</summary>
    public bool IsRefused => Reason is not RefusalReason.None;

    /// <inheritdoc/>
    public override string ToString() =>
        IsRefused ? $"Context:{Context:x} refused: {Reason}" : $"Context:{Context:x} Index:{Index}";
}
