namespace Orleans.Raft;

/// <summary>How a group without a majority would be recovered.</summary>
/// <param name="Name">The group's family.</param>
/// <param name="Index">The group's number in it.</param>
/// <param name="Survivor">The silo from whose replica the group would continue; null if it can't be recovered
/// now.</param>
/// <param name="Description">What would happen and what may be lost, or why the group can't be recovered now.</param>
/// <param name="Confirmation">The text to pass to <see cref="IRaftManagementGrain.RecoverGroupAsync"/>; null if the
/// group can't be recovered now.</param>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.RaftRecoveryPlan")]
public sealed record RaftRecoveryPlan(
    string Name,
    int Index,
    string? Survivor,
    string Description,
    string? Confirmation
)
{
    /// <inheritdoc/>
    public override string ToString() => Description;
}
