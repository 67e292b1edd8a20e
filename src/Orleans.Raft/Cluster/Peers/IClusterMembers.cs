namespace Orleans.Raft.Cluster;

/// <summary>Which silos there are and where. Behind it is Orleans' membership, or a list of addresses.</summary>
internal interface IClusterMembers
{
    /// <summary>Why it is not known yet whether another silo has this silo's name; null once it is.</summary>
    string? WhyDuplicateUnknown => null;

    /// <summary>The other silos that start or run, by name; null before this silo is in membership.</summary>
    IReadOnlyCollection<string>? Others { get; }

    /// <summary>The other silos in full service, by name; known also before this silo is in membership.</summary>
    IEnumerable<string> ActiveOthers => (Others ?? []).Where(IsActive);

    /// <summary>All silos that membership lists, also dead ones and this one.</summary>
    IEnumerable<string> Known => Others ?? [];

    /// <summary>Reads membership anew, if that is possible. Never fails.</summary>
    Task RefreshAsync() => Task.CompletedTask;

    /// <summary>Address of another silo of this silo's name; null if membership shows none.</summary>
    string? Duplicate { get; }

    /// <summary>
    /// Address of another silo of this silo's name that was there first; null if there is none. Of two such silos that
    /// start at the same time, exactly one sees the other here, and stops.
    /// </summary>
    string? EarlierDuplicate { get; }

    /// <summary>The address that a silo most likely has now; null if none is known.</summary>
    string? Find(string silo);

    /// <summary>Whether a silo is in full service: it can lead, and take replicas.</summary>
    bool IsActive(string silo);

    /// <summary>
    /// Whether the silo at an address is in full service by now. Reads membership anew; false where that is not
    /// possible.
    /// </summary>
    Task<bool> IsInServiceAsync(string address);

    /// <summary>Whether a silo is dead, or not in membership.</summary>
    bool IsGone(string silo);

    /// <summary>Whether membership still lists a silo, and lists it as dead.</summary>
    bool IsDead(string silo) => false;

    /// <summary>Whether membership lists the process at an address as dead. It may still run, and not know that.</summary>
    bool IsDeadAt(string address) => false;

    /// <summary>Drops the address that a silo has sent, since the silo has left.</summary>
    void Forget(string silo) { }

    /// <summary>Takes the address that a silo has sent, which often arrives before membership shows it.</summary>
    void Heard(string silo, string? address);
}
