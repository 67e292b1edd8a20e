using System.Collections.Immutable;

namespace Orleans.Raft.Cluster;

/// <summary>
/// What a voter without a leader has found over its own connections. A silo that waits for the membership table is not in
/// membership, so nothing else shows that it runs.
/// </summary>
/// <param name="IsFirstStart">The membership table does not exist yet, and needs all eligible silos.</param>
/// <param name="Candidates">The voters, and the spares.</param>
internal sealed record VoterSurvey(bool IsFirstStart, ImmutableArray<SurveyedSilo> Candidates)
{
    /// <summary>The eligible silos that have a vote.</summary>
    public IEnumerable<SurveyedSilo> Voters => Candidates.Where(static one => one.IsVoter);

    /// <summary>Whether a majority of the voters runs with its copy of the table.</summary>
    public bool HasMajority => Voters.Count(static one => one.HasTable) > Voters.Count() / 2;

    /// <summary>The eligible silo of a name; null if there is none.</summary>
    public SurveyedSilo? Find(string silo) =>
        Candidates.FirstOrDefault(one => one.Name.Equals(silo, StringComparison.OrdinalIgnoreCase));
}

/// <summary>One silo in a <see cref="VoterSurvey"/>.</summary>
/// <param name="Name">Its name.</param>
/// <param name="IsVoter">It has a vote, or the first start needs it.</param>
/// <param name="IsRunning">It has answered.</param>
internal sealed record SurveyedSilo(string Name, bool IsVoter, bool IsRunning)
{
    /// <summary>It runs a replica of the membership table.</summary>
    public bool HasTable { get; init; }

    /// <summary>It runs, and its data directory belongs to no cluster.</summary>
    public bool IsEmpty { get; init; }

    /// <summary>It has not answered, although a process at its address takes connections.</summary>
    public bool MayRun { get; init; }

    /// <summary>Its data directory; empty if that is unknown, or if it has no Raft storage.</summary>
    public string Directory { get; init; } = "";
}
