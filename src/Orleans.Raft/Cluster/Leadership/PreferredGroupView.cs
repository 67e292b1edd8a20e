namespace Orleans.Raft.Cluster;

/// <summary>A group of which this silo is the first choice, as its own replica sees it.</summary>
/// <param name="Group">The group.</param>
/// <param name="Leads">True if this silo's replica leads already.</param>
/// <param name="CanAsk">True if another replica leads, and its silo answers.</param>
/// <param name="WhyNot">Why this silo's replica should not lead now: it does not vote, or it lags. Null if it may
/// lead.</param>
/// <param name="GivenAwayTerm">The last term in which this silo's replica handed leadership over by itself; 0 if it
/// never did.</param>
internal readonly record struct PreferredGroupView(
    RaftGroupId Group,
    bool Leads,
    bool CanAsk,
    string? WhyNot,
    long GivenAwayTerm
);
