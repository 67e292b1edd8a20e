namespace Orleans.Configuration;

/// <summary>Options of <c>UseRaftSingleActivation</c>: a grain is active on one silo at a time.</summary>
public sealed class RaftSingleActivationOptions
{
    /// <summary>Default of <see cref="Lease"/>.</summary>
    public static readonly TimeSpan DefaultLease = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a silo serves grain calls after a majority of the clustering voters last confirmed that it was not
    /// declared dead. The grains of a killed silo come back about this much later, and without a majority no silo
    /// serves longer than this. At least 2 × <see cref="RaftClusteringOptions.ElectionTimeout"/> + 0.5 s, at most 1
    /// min. Silos may have different values.
    /// </summary>
    /// <value>Default: 5 s.</value>
    public TimeSpan Lease { get; set; } = DefaultLease;
}
