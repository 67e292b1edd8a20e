namespace Orleans.Raft;

/// <summary>The methods of <see cref="IRaftErasures"/> for callers that need no progress reports.</summary>
public static class RaftErasuresExtensions
{
    /// <inheritdoc cref="IRaftErasures.EraseAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftErasureReceipt> EraseAsync(
        this IRaftErasures erasures,
        RaftErasure erasure,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(erasures);
        return erasures.EraseAsync(erasure, progress: null, cancellationToken);
    }
}
