namespace Orleans.Raft.Replication;

/// <summary>
/// How soon the replicas on another silo acknowledge entries. All leaders of a silo share it, so that they need the
/// same followers, whose messages and syncs then serve several groups. They use it without a lock: a lost update is
/// harmless.
/// </summary>
/// <param name="silo">The other silo.</param>
internal sealed class FollowerPace(string silo)
{
    // A follower that is held back is idle, and so looks faster than it would be.
    private const double Advantage = 1.5;

    private readonly string _silo = silo;

    /// <summary>The mean of the recent round trips; zero before the first.</summary>
    public TimeSpan Usual { get; private set; }

    /// <summary>Whether the last leader that has chosen its followers needs this one.</summary>
    public bool IsNeeded { get; set; }

    private double Rank => Usual.Ticks * (IsNeeded ? 1 : Advantage);

    /// <summary>Counts a round trip.</summary>
    public void Add(TimeSpan trip) => Usual = Usual == TimeSpan.Zero ? trip : Usual + ((trip - Usual) / 8);

    /// <summary>Whether leaders should rather rely on this silo than on another.</summary>
    public bool IsBefore(FollowerPace other)
    {
        var order = Rank.CompareTo(other.Rank);
        return order != 0 ? order < 0 : string.CompareOrdinal(_silo, other._silo) < 0;
    }
}
