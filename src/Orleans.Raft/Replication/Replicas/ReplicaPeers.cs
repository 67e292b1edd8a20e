using System.Diagnostics.CodeAnalysis;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>A replica of the group as another one knows it.</summary>
internal sealed class ReplicaPeer(ReplicaId id, string silo)
{
    public ReplicaId Id { get; } = id;

    public string Silo { get; } = silo;

    /// <summary>The incarnation that sent last.</summary>
    public ReplicaIncarnation Incarnation { get; set; }

    /// <summary>The address of the process that sent last; null before its first message.</summary>
    public string? Address { get; set; }

    /// <summary>The last Ready of which the channel refused entries for it.</summary>
    public long RefusedIn { get; set; }

    /// <summary>How soon its silo acknowledges entries; null until a leader has asked.</summary>
    public FollowerPace? Pace { get; set; }

    /// <summary>Whether the leader has a majority without it (<see cref="FollowerRuns"/>).</summary>
    public bool IsSpare { get; set; }

    /// <summary>The entry whose round trip is being timed; default if there is none.</summary>
    public (long Index, TimeSpan Since) Timed { get; set; }

    /// <summary>Its last report of a full disk (<see cref="FullDiskPolicy"/>).</summary>
    public string? Shortage { get; set; }

    /// <summary>The tick at which <see cref="Shortage"/> expires.</summary>
    public long ShortUntilTick { get; set; }
}

/// <summary>
/// The replicas of a group, the own one included. A handful, so they are looked through: a dictionary for each of
/// thousands of groups would take more room. The list is replaced and never changed, so any thread may read it.
/// </summary>
internal sealed class ReplicaPeers(IEnumerable<GroupMember> members)
{
    private ReplicaPeer[] _all = [.. members.Select(static member => new ReplicaPeer(member.Replica, member.Silo))];

    /// <summary>All that are known.</summary>
    public IReadOnlyList<ReplicaPeer> All => _all;

    /// <summary>The latest <see cref="ReplicaPeer.ShortUntilTick"/> of them.</summary>
    public long ShortUntilTick { get; set; }

    /// <summary>Finds a replica by its number.</summary>
    public bool TryFind(ReplicaId id, [NotNullWhen(true)] out ReplicaPeer? peer)
    {
        foreach (var known in _all)
        {
            if (known.Id == id)
            {
                peer = known;
                return true;
            }
        }

        peer = null;
        return false;
    }

    /// <summary>Records where a replica is, if that is news.</summary>
    public ReplicaPeer Add(ReplicaId id, string silo)
    {
        if (TryFind(id, out var known) && string.Equals(known.Silo, silo, StringComparison.Ordinal))
        {
            return known;
        }

        var peer = new ReplicaPeer(id, silo);
        _all = [.. _all.Where(other => other.Id != id), peer];
        return peer;
    }
}
