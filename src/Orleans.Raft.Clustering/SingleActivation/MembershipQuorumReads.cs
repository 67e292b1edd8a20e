using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>Reads of the clustering group, each confirmed by a majority of its voters.</summary>
internal sealed class MembershipQuorumReads(ClusteringNode node) : IMembershipReads
{
    /// <inheritdoc/>
    public async Task<IReadOnlyList<MembershipLeaseRow>> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            var table = await node.Client.ReadAsync(isLinearizable: true, cancellationToken).ConfigureAwait(false);
            return
            [
                .. table.Rows.Values.Select(static row => new MembershipLeaseRow(
                    row.Silo,
                    (SiloStatus)row.Status,
                    new LeaseRecord(row.FaultZone)
                )),
            ];
        }
        catch (TableUnavailableException failure)
        {
            throw new TimeoutException(failure.Message, failure);
        }
    }
}
