using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <inheritdoc cref="IClusteringVote"/>
internal sealed class ClusteringVote(ClusteringNode node) : IClusteringVote, IHealthFindings
{
    /// <inheritdoc/>
    public VoterSurvey? Survey => node.Voter is Voter { HasLeader: false } voter ? voter.Pilot.Survey : null;

    /// <inheritdoc/>
    public IReadOnlyList<(string Silo, string Reason)> Rejections =>
        [
            .. from link in node.Links.All.OrderBy(static link => link.Name, StringComparer.Ordinal)
            let reason = link.Rejection
            where reason is not null
            select (link.Name, reason),
        ];

    /// <inheritdoc/>
    public IEnumerable<Finding> Find() =>
        node.Voter is { Finding: { Length: > 0 } cause }
            ? [Finding.Degraded($"The voter {node.Name} does not vote: {cause}", Remedies.VoterIdle(node.Name))]
            : [];

    /// <inheritdoc/>
    public bool IsConnected(string voter) => node.Links.LinkTo(voter) is { Peer: not null } or { IsUnanswered: true };

    /// <inheritdoc/>
    public void Describe(string directory, Func<bool> hasData, Func<bool> serves) =>
        node.Data = new(directory, hasData, serves);

    /// <inheritdoc/>
    public async Task<bool?> AskServesAsync(string voter)
    {
        var request = new PeerRequest
        {
            Silo = node.Name,
            Protocol = ChannelCodec.ProtocolVersion,
            Report = "",
            IsBrief = true,
        };
        return (await new VoterMembers(node).AskAsync(voter, request).ConfigureAwait(false))
            ?.Report
            ?.Facts
            ?.Vote
            ?.Serves;
    }

    /// <inheritdoc/>
    public VoteReport Report()
    {
        var report = new VoteReport
        {
            Name = node.Name,
            Voters = { node.Table?.Voters.Values.Select(static voter => voter.Name) ?? [] },
            IsWorking = node.Voter is { HasLeader: true, Finding.Length: 0, Damage: null },
            Directory = node.Data?.Directory ?? "",
            Serves = node.Data?.Serves() is true,
            HasNoData = node.Data?.HasData() is false,
        };
        (node.Voter as Voter)?.Pilot.Complete(report);
        return report;
    }

    /// <inheritdoc/>
    public IEnumerable<string> TakeMoves() => (node.Voter as Voter)?.Pilot.TakeMoves() ?? [];
}
