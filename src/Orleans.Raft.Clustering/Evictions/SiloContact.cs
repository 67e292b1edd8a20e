namespace Orleans.Raft.Storage.Clustering;

/// <summary>What this silo has lately heard of another.</summary>
/// <param name="Silence">For how long this silo has listened in vain.</param>
/// <param name="IsOpen">A connection that has brought a message is open.</param>
/// <param name="WasClosed">All such connections have closed, and no intermediary has reached the silo since.</param>
internal readonly record struct SiloContact(TimeSpan Silence, bool IsOpen, bool WasClosed)
{
    // A longer time between two looks means that this silo itself stood still.
    private static readonly TimeSpan LongestStep = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The contact after another look. Silence grows only while this silo runs and hears the voters, so silos that were
    /// paused or cut off together do not blame each other.
    /// </summary>
    /// <param name="step">The time since the last look.</param>
    /// <param name="sinceMessage">The age of the last message on an open connection; null if there is none.</param>
    /// <param name="hasIntermediary">Another silo reaches it, although this one does not.</param>
    /// <param name="hearsVoters">This silo hears at least half of the voters.</param>
    public SiloContact After(TimeSpan step, TimeSpan? sinceMessage, bool hasIntermediary, bool hearsVoters)
    {
        var silence = hearsVoters ? Silence + Shorter(step, LongestStep) : Silence;
        return new SiloContact(
            hasIntermediary ? TimeSpan.Zero : Shorter(silence, sinceMessage ?? silence),
            IsOpen: sinceMessage is not null,
            WasClosed: sinceMessage is null && (IsOpen || WasClosed) && !hasIntermediary
        );
    }

    private static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;
}
