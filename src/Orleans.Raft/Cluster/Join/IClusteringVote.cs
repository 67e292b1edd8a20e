using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>This silo's part in the membership table, if the silos hold that table themselves.</summary>
internal interface IClusteringVote
{
    /// <summary>What this silo's voter has found of the others; null while it knows a leader, or if there is none.</summary>
    VoterSurvey? Survey { get; }

    /// <summary>The voters that run, and with which this silo's handshake keeps failing, each with the reason.</summary>
    IReadOnlyList<(string Silo, string Reason)> Rejections { get; }

    /// <summary>Whether a voter has a connection from this silo, or takes one. Its process then exists.</summary>
    bool IsConnected(string voter);

    /// <summary>Tells the other voters this silo's data directory, and whether it has data and serves callers.</summary>
    void Describe(string directory, Func<bool> hasData, Func<bool> serves);

    /// <summary>Asks a voter over the clustering port whether its silo serves callers; null if it does not answer.</summary>
    Task<bool?> AskServesAsync(string voter);

    /// <summary>The voters as this silo knows them, and whether its own voter works.</summary>
    VoteReport Report();

    /// <summary>The moves of votes that this silo has decided since the last call, as text for operators.</summary>
    IEnumerable<string> TakeMoves();
}
