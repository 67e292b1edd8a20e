namespace Orleans.Configuration;

/// <summary>How a leader makes sure that it still leads before it answers a linearizable read.</summary>
public enum RaftReadMode
{
    /// <summary>The leader confirms itself with a majority, once for all waiting reads.</summary>
    Safe = 0,

    /// <summary>
    /// The leader answers at once while it holds a lease: a majority elects no other leader. Faster, and correct only
    /// as long as the monotonic clocks of the silos run at rates that differ by less than 20 percent and none of them
    /// stands still while its process runs, as when a virtual machine is suspended or moved. Without a lease it acts as
    /// <see cref="Safe"/>.
    /// </summary>
    Lease = 1,
}
