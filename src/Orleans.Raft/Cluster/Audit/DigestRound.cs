using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>The digest of one replica.</summary>
internal sealed record ReplicaDigest(PlacedReplica Placed, Digest Digest)
{
    /// <summary>The replica's number.</summary>
    public ReplicaId Id => Placed.Replica;
}

/// <summary>
/// Collects the digests of a group's replicas at one index. The replicas of an idle group all stand at the same index,
/// so they are read as they are, and the group does not wake. In a busy group, the leader appends a checksum entry, and
/// each replica opens its view when it has applied that. A replica that does not get there, for example because it has
/// received a snapshot from beyond the checksum entry, has no digest.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="peers">Asks the replicas' silos.</param>
/// <param name="group">The group, which has a leader.</param>
internal sealed class DigestRound(RaftSiloSettings settings, PeerClient peers, PlannedGroup group)
{
    // Polls in a row that a silo may miss.
    private const int MaxMisses = 3;

    /// <summary>The digests of those replicas that have one.</summary>
    /// <param name="listed">Buckets whose rows the digests list.</param>
    /// <param name="stopping">Ends the round.</param>
    public async Task<ReplicaDigest[]> RunAsync(int[] listed, CancellationToken stopping)
    {
        var id = Platform.Current.NewGuid();
        var begun = await BeginAsync(id, DigestRequest.Types.Step.Now, listed);
        if (begun.Any(one => one.Digest.Applied == 0 || one.Digest.Applied != begun[0].Digest.Applied))
        {
            id = ChecksumEntries.NewExpectedId();
            begun = await BeginAsync(id, DigestRequest.Types.Step.AtChecksumEntry, listed);
            var entry = new ChecksumEntryRequest { Group = group.Id.ToString(), ChecksumId = id.ToBytes() };
            var outcome = await peers.ActAsync(group.Leader!.Name, new PeerRequest { ProposeChecksum = entry });
            if (outcome.Result is not GroupOutcome.Types.Result.Accepted)
            {
                return [];
            }
        }

        var digests = await Task.WhenAll(begun.Select(one => PollAsync(one.Placed, id, stopping)));
        return [.. digests.OfType<ReplicaDigest>()];
    }

    private async Task<ReplicaDigest[]> BeginAsync(Guid id, DigestRequest.Types.Step step, int[] listed)
    {
        var asked = group.Replicas.Where(static one => one is { IsVoter: true, Report.Fault.Length: 0 });
        var answers = await Task.WhenAll(asked.Select(one => AskAsync(one.Placed, id, step, listed)));
        return [.. answers.OfType<ReplicaDigest>()];
    }

    private async Task<ReplicaDigest?> PollAsync(PlacedReplica replica, Guid id, CancellationToken stopping)
    {
        var deadline = Deadline.After(settings.RequestTimeout, settings.Time);
        for (var misses = 0; misses < MaxMisses; )
        {
            var answer = await AskAsync(replica, id, DigestRequest.Types.Step.Poll, []).WaitAsync(stopping);
            if (answer is { Digest.IsDone: true })
            {
                return answer;
            }

            if (answer is { Digest.Failure.Length: > 0 } || (answer is { Digest.Applied: 0 } && deadline.HasPassed))
            {
                break;
            }

            misses = answer is null ? misses + 1 : 0;
        }

        return null;
    }

    private async Task<ReplicaDigest?> AskAsync(
        PlacedReplica replica,
        Guid id,
        DigestRequest.Types.Step step,
        int[] listed
    )
    {
        var request = new DigestRequest
        {
            Group = group.Id.ToString(),
            Replica = replica.Replica.Value,
            Id = id.ToBytes(),
            Step = step,
            Listed = { listed },
        };
        var answer = await peers.AskAsync(replica.Silo, new PeerRequest { Digest = request });
        return answer?.Digest is { } digest ? new(replica, digest) : null;
    }
}
