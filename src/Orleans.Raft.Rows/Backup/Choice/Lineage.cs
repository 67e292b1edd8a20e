namespace Orleans.Raft.Storage.Backup;

/// <summary>One cluster, as all its <see cref="RestorePointSearchResult"/>s together show it at a time.</summary>
internal sealed class Lineage
{
    // As many characters of an identity as listings show.
    private const int ShortLength = 8;

    private Lineage(Guid cluster, RestorePointSearchResult[] traces, DateTimeOffset time)
    {
        Cluster = cluster;
        ServiceId = traces.Select(static one => one.ServiceId).OfType<string>().FirstOrDefault();
        LastWrite = traces.Max(static one => one.LastWrite);
        HasBackups = Array.Exists(traces, static one => one.Name is not null);
        Origin = traces.Select(static one => one.Origin).MaxBy(static origin => origin?.Since);
        Begun = Origin?.Since <= time ? Origin : null;

        // What the cluster had before a restore is not its data any more.
        var restored = Begun is { Mark: not null } ? Begun.Since : DateTimeOffset.MinValue;
        RaftBackup[] restorePoints =
        [
            .. traces
                .Select(static one => one.RestorePoint)
                .OfType<RaftBackup>()
                .Where(restorePoint => restorePoint.Time >= restored || restorePoint.Origin == Begun),
        ];
        RestorePoint = restorePoints.MaxBy(static restorePoint => restorePoint.Time);
        Lost = traces.Select(static one => one.Lost).MaxBy(static lost => lost?.Time);
        IsEmpty =
            Begun is null
            && !(Lost?.Time > (RestorePoint?.Time ?? DateTimeOffset.MinValue))
            && !Array.Exists(restorePoints, HasRecords);
    }

    public Guid Cluster { get; }

    public string? ServiceId { get; }

    /// <summary>When it last wrote to the place, whatever the time is.</summary>
    public DateTimeOffset LastWrite { get; }

    /// <summary>False if the place has only its records.</summary>
    public bool HasBackups { get; }

    public RaftBackupOrigin? Origin { get; }

    /// <summary>The <see cref="Origin"/>, unless that is later than the time.</summary>
    public RaftBackupOrigin? Begun { get; }

    /// <summary>Its newest restore point that can be restored.</summary>
    public RaftBackup? RestorePoint { get; }

    /// <summary>Its newest restore point that cannot.</summary>
    public LostRestorePoint? Lost { get; }

    /// <summary>Whether it never had data, as far as the place shows.</summary>
    public bool IsEmpty { get; }

    /// <summary>Whether the place shows it at or before the time.</summary>
    public bool Exists => RestorePoint is not null || Lost is not null || Begun is not null;

    public static Lineage[] AllOf(IEnumerable<RestorePointSearchResult> traces, DateTimeOffset time) =>
        [
            .. traces
                .Where(static one => one.Cluster is not null)
                .GroupBy(static one => one.Cluster!.Value)
                .Select(own => new Lineage(own.Key, [.. own], time))
                .OrderByDescending(static one => one.LastWrite),
        ];

    /// <summary>A cluster's identity as listings show it.</summary>
    public static string Show(Guid cluster) => cluster.ToString()[..ShortLength];

    /// <summary>Whether a text is a cluster's identity, or at least as much of it as listings show.</summary>
    public static bool IsNamed(Guid cluster, string? text) =>
        text?.Length >= ShortLength && cluster.ToString().StartsWith(text, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Whether another cluster had taken over its data by the time, and it has written nothing since.
    /// </summary>
    public bool IsReplacedBy(Lineage other) =>
        other != this && other.Begun is { } origin && origin.Cluster == Cluster && LastWrite <= origin.Since;

    private static bool HasRecords(RaftBackup restorePoint) =>
        restorePoint.Increment?.RecordsBefore > 0 || restorePoint.Parts.Any(static part => part.Records > 0);
}
