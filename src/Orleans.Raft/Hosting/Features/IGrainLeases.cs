namespace Orleans.Raft;

/// <summary>
/// What a storage tells and asks the silo's lease, so that a grain which has a state there never answers from an old one
/// (docs/safety/voters.md#single-activation).
/// </summary>
internal interface IGrainLeases
{
    /// <summary>From now on, the grains of this grain's class are served only while the silo has a lease.</summary>
    void Cover(GrainId grain);

    /// <summary>
    /// Completes when a write that its group has decided may be acknowledged to the grain. No other silo had activated
    /// the grain by then, so its next activation reads this write.
    /// </summary>
    /// <exception cref="OutcomeUnknownException">The silo has no lease.</exception>
    Task ConfirmWriteAsync(GrainId grain);
}
