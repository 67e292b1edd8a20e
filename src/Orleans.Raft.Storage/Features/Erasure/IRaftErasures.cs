namespace Orleans.Raft;

/// <summary>
/// Erases grains: their states, index entries, reminders, durable jobs, journals, subscriptions and events of the
/// change feed, from all Raft providers and from the files of all silos. It is a service of every silo with Raft grain
/// storage.
/// </summary>
/// <example>
/// <code>
/// using Microsoft.Extensions.DependencyInjection;
/// using Orleans.Raft;
///
/// var erasures = services.GetRequiredService&lt;IRaftErasures&gt;();
/// var receipt = await erasures.EraseAsync(RaftErasure.OfKeyPrefix("tenant-7/"));
/// </code>
/// </example>
public interface IRaftErasures
{
    /// <summary>Counts what an erasure would delete now. It changes nothing.</summary>
    /// <param name="erasure">The grains and streams.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    /// <exception cref="ArgumentException">A stream's provider or a grain type is not known.</exception>
    /// <exception cref="RaftException">A group could not answer, or a move of states is not finished.</exception>
    Task<IReadOnlyList<RaftErasedItems>> FindAsync(RaftErasure erasure, CancellationToken cancellationToken = default);

    /// <summary>
    /// Erases the grains, and returns when their content is in no file of any silo. The cluster records the erasure and
    /// completes it, even if this silo crashes. It waits for a silo that is down. A call for an erasure that is still
    /// running waits for that one. Don't await it in one of the grains, because it waits for their deactivation.
    /// </summary>
    /// <param name="erasure">The grains and streams.</param>
    /// <param name="progress">Told what the erasure is doing or waiting for; may be null.</param>
    /// <param name="cancellationToken">Ends the wait, and not the erasure.</param>
    /// <exception cref="ArgumentException">A stream's provider or a grain type is not known.</exception>
    /// <exception cref="RaftException">It was not begun, because 32 erasures are running, or an upgrade, a restore or a
    /// move of states is not finished.</exception>
    Task<RaftErasureReceipt> EraseAsync(
        RaftErasure erasure,
        IProgress<string>? progress,
        CancellationToken cancellationToken
    );
}
