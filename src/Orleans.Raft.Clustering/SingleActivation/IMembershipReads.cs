namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>What the lease needs of the membership table.</summary>
internal interface IMembershipReads
{
    /// <summary>
    /// Reads all rows as a majority of the voters has them: no change that was acknowledged before the call is missing.
    /// </summary>
    /// <exception cref="TimeoutException">No majority has answered in time.</exception>
    Task<IReadOnlyList<MembershipLeaseRow>> ReadAsync(CancellationToken cancellationToken);
}

/// <summary>One row of the membership table, as far as the lease is concerned.</summary>
/// <param name="Silo">The silo's address, in its parsable form.</param>
/// <param name="Status">Its status.</param>
/// <param name="LeaseRecord">The lease recorded in its row.</param>
internal sealed record MembershipLeaseRow(string Silo, Runtime.SiloStatus Status, LeaseRecord LeaseRecord);
