using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>State of an election.</summary>
[Experimental("ORLEANSRAFT001")]
public enum VoteResult
{
    /// <summary>Undecided: missing votes can still win or lose it.</summary>
    Pending = 1,

    /// <summary>The candidate can no longer get a quorum.</summary>
    Lost,

    /// <summary>A quorum has voted for the candidate.</summary>
    Won,
}
