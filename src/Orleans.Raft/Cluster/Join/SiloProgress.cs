namespace Orleans.Raft.Cluster;

/// <summary>How far a silo is on its way into the cluster, for health checks, errors and other silos.</summary>
internal sealed class SiloProgress
{
    /// <summary>
    /// What the silo waits for, as last noted. After the silo has joined, a note concerns other silos.
    /// </summary>
    public string WaitsFor { get; set; } = "its endpoint is not open yet";

    /// <summary>Why the silo's store does not belong to the cluster any more; null while it does.</summary>
    public string? Refusal { get; set; }

    /// <summary>Why the silo makes and erases no replicas any more until its restart; null while it does.</summary>
    public string? Failure { get; set; }

    /// <summary>The silo has introduced itself and has made every replica that the catalog gives it.</summary>
    public bool IsSettled { get; set; }

    /// <summary>
    /// The control group has been reached since this silo's start. Before, what is not in the catalog may exist all the
    /// same.
    /// </summary>
    public bool HasCatalog { get; set; }

    /// <summary>
    /// What keeps the silo from being ready; null if nothing does. A silo that lost its directory knows the catalog
    /// long before it is given replicas again. Were it taken for ready, the next one would be taken down, and with it
    /// a majority.
    /// </summary>
    public string? Waiting => Refusal ?? Failure ?? (IsSettled ? null : WaitsFor);
}
