namespace Orleans.Configuration;

/// <summary>Options of the lease by which a grain is active on one silo at a time, with Raft clustering.</summary>
public sealed class RaftSingleActivationOptions
{
    /// <summary>Default of <see cref="Lease"/>.</summary>
    public static readonly TimeSpan DefaultLease = TimeSpan.FromSeconds(0.75);

    /// <summary>
    /// How long a silo serves grain calls after a majority of the clustering voters last confirmed that it was not
    /// declared dead. After that it holds them until the next confirmation. The grains of a killed silo come back about
    /// this much later. At least 0.5 s, at most 1 min. Silos may have different values.
    /// </summary>
    /// <value>Default: 0.75 s.</value>
    public TimeSpan Lease { get; set; } = DefaultLease;
}
