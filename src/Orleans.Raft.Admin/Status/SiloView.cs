using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Admin;

/// <summary>The space of a data directory, in bytes.</summary>
/// <param name="DataBytes">The files in the directory; null if the silo does not have this package.</param>
/// <param name="FreeBytes">What is still available on its volume.</param>
/// <param name="TotalBytes">The size of its volume.</param>
internal sealed record DiskView(long? DataBytes, long FreeBytes, long TotalBytes);

/// <summary>A silo as the HTTP API shows it; see <see cref="RaftSiloStatus"/>.</summary>
internal sealed record SiloView(string Name, SiloState State, string? Address, int Leads, int? Replicas, string Waits)
{
    public bool IsHolder { get; init; }

    public bool IsDraining { get; init; }

    public bool IsVoter { get; init; }

    public string? Zone { get; init; }

    /// <summary>Null, like the start, if the silo does not answer or does not have this package.</summary>
    public string? Version { get; init; }

    public DateTimeOffset? Started { get; init; }

    public DiskView? Disk { get; init; }

    /// <inheritdoc cref="SiloStatistics.Work"/>
    public WorkStatus[]? Work { get; init; }

    /// <inheritdoc cref="RaftSiloStatus.CertificateExpires"/>
    public DateTimeOffset? CertificateExpires { get; init; }

    /// <summary>True once it has been down for <c>RaftOptions.DeadAfter</c>, until it returns.</summary>
    public bool IsLost { get; init; }

    /// <summary>Since when it is down, as far as the running silos have seen; null if it runs.</summary>
    public DateTimeOffset? DownSince { get; init; }

    /// <summary>A sentence about the replacement of its replicas; null if it runs or has none.</summary>
    public string? Replacement { get; init; }

    /// <summary>When the autopilot will begin that replacement; null if it will not, or has begun.</summary>
    public DateTimeOffset? ReplacementAt { get; init; }

    /// <summary>What draining the silo would do, to show before asking for confirmation. Null in a list of silos.</summary>
    public string? DrainEffect { get; init; }

    /// <summary>True if a drain would be refused now, and <see cref="DrainEffect"/> says why.</summary>
    public bool? IsDrainRefused { get; init; }

    /// <summary>How many groups that may leave with fewer copies than configured.</summary>
    public int? DrainLoss { get; init; }

    /// <summary>It was drained, and has been neither added again nor removed.</summary>
    public bool IsDrained { get; init; }

    /// <summary>What the health status needs to know of it.</summary>
    internal SiloHealthInput Judged =>
        new(Name, State)
        {
            Waits = Waits,
            HasReplicas = Replicas > 0,
            IsHolder = IsHolder,
            IsVoter = IsVoter,
        };

    public static SiloView Of(RaftSiloStatus silo, bool isVoter, SiloStatistics? figures)
    {
        var state = silo switch
        {
            { Status: nameof(SiloStatus.ShuttingDown) or nameof(SiloStatus.Stopping) } => SiloState.Stopping,
            { IsAnswering: true, Status: nameof(SiloStatus.Active) } => SiloState.Live,
            { IsAnswering: true } or { Status: nameof(SiloStatus.Joining) } => SiloState.Joining,
            { Status: nameof(SiloStatus.Active) } => SiloState.Suspect,
            _ => SiloState.Dead,
        };
        return new SiloView(silo.Silo, state, silo.Address?.Split('@')[0], silo.Leads, silo.Replicas, silo.Waits)
        {
            IsHolder = silo.IsHolder,
            IsLost = silo.IsDead,
            IsVoter = isVoter,
            Version = figures?.Version,
            Started = figures?.Started,
            Work = figures?.Work,
            IsDraining = silo.IsDraining,
            Zone = silo.Zone,
            CertificateExpires = silo.CertificateExpires,
            Disk = silo is { FreeBytes: { } free, DiskBytes: > 0 and var total }
                ? new(figures?.DataBytes, free, total)
                : null,
        };
    }
}
