namespace Orleans.Raft.Cluster;

/// <summary>
/// Chooses the group whose leadership a silo requests next: a function of the groups' state, of earlier requests, and
/// of the time that it is given. Only a group's first choice requests leadership, and only while it does not lead, so a
/// group is moved once, at most, for each failure. Leadership that the silo gave away (its disk hung, or an operator
/// moved it) or requested in vain is left where it is for a while, twice as long each time.
/// </summary>
internal sealed class LeaderClaims(TimeSpan hold)
{
    private const int MaxDoublings = 6;

    private readonly Dictionary<RaftGroupId, Claim> _claims = [];

    /// <summary>The group to ask for; null if there is none.</summary>
    public RaftGroupId? Next(IReadOnlyCollection<LeaderView> views, TimeSpan now)
    {
        foreach (var view in views)
        {
            Note(view, now);
        }

        return views
            .Where(view => !view.Leads && view.CanAsk && view.WhyNot is null && now >= _claims[view.Group].NotBefore)
            .OrderBy(view => view.Group, RaftGroupId.Order)
            .Select(view => (RaftGroupId?)view.Group)
            .FirstOrDefault();
    }

    /// <summary>It came to nothing.</summary>
    public void Failed(RaftGroupId group, TimeSpan now) => Hold(_claims[group], now);

    private void Note(in LeaderView view, TimeSpan now)
    {
        if (!_claims.TryGetValue(view.Group, out var claim))
        {
            claim = new Claim();
            _claims.Add(view.Group, claim);
        }

        if (claim.GivenAwayTerm != view.GivenAwayTerm)
        {
            claim.GivenAwayTerm = view.GivenAwayTerm;
            Hold(claim, now);
        }
    }

    private void Hold(Claim claim, TimeSpan now)
    {
        claim.NotBefore = now + (hold * (1 << Math.Min(claim.Holds, MaxDoublings)));
        claim.Holds++;
    }

    private sealed class Claim
    {
        public long GivenAwayTerm { get; set; }

        public int Holds { get; set; }

        public TimeSpan NotBefore { get; set; }
    }
}
