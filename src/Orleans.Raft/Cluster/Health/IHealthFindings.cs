namespace Orleans.Raft.Cluster;

/// <summary>A feature's part in the <see cref="Diagnosis"/>. A finding degrades the check <c>raft</c>, and never fails it.</summary>
internal interface IHealthFindings
{
    /// <summary>
    /// True if the findings follow from the catalog alone, so that each silo finds them itself. All others reach the
    /// health status of every silo through this silo's report.
    /// </summary>
    bool IsFromCatalog => false;

    /// <summary>What is wrong. It must not wait, and keys of the application need <see cref="Finding.WithoutKeys"/>.</summary>
    IEnumerable<Finding> Find();

    /// <summary>Reads what <see cref="Find"/> needs from the disk. A report waits only briefly, since a disk may hang.</summary>
    Task RefreshAsync() => Task.CompletedTask;
}
