using System.Text.RegularExpressions;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// A small file with which a cluster says in its place for backups that it exists, and where its data came from
/// (docs/safety/backups.md#choosing-a-restore-point). A restore leaves one, since the cluster may be lost before its first
/// backup. A cluster also leaves one when another has written there after it, which shows that both are running.
/// <para>
/// It has the form of a manifest without parts, under a file name that releases before 0.4.0 do not read. Stores do not
/// overwrite files, so each record has a folder of its own, named after the cluster and the time.
/// </para>
/// </summary>
/// <param name="Name">The folder.</param>
/// <param name="Cluster">The cluster.</param>
/// <param name="Time">When it was written, cut to seconds.</param>
internal sealed partial record ClusterLineageFile(string Name, Guid Cluster, DateTimeOffset Time)
{
    public const string File = "cluster.json";

    /// <summary>Takes a folder's name apart; null if it is not a record's.</summary>
    public static ClusterLineageFile? Parse(string name) =>
        Whole().Match(name) is { Success: true, Groups: var parts } && IncrementName.TimeOf(parts[2].Value) is { } time
            ? new(name, Guid.Parse(parts[1].Value), time)
            : null;

    /// <summary>Leaves a record of a silo's cluster in its sink.</summary>
    public static Task WriteAsync(BackupContext silo, RaftBackupOrigin? origin, CancellationToken cancellationToken)
    {
        var now = silo.Time.GetUtcNow();
        var record = new RaftBackup
        {
            Name = $"cluster-{silo.Cluster:N}.{BackupNames.New(now)}",
            Time = now,
            ServiceId = silo.ServiceId,
            Cluster = silo.Cluster,
            Origin = origin,
            Silo = silo.Name,
        };
        return BackupManifest.WriteAsync(silo.RequireSink(), record, File, cancellationToken);
    }

    /// <summary>
    /// The newest record of each cluster. One that cannot be read may hide a restore, so it is a lost restore point.
    /// </summary>
    public static async Task<List<RestorePointSearchResult>> ReadAllAsync(
        IRaftBackupSink sink,
        IEnumerable<ClusterLineageFile> records,
        DateTimeOffset time,
        CancellationToken cancellationToken
    )
    {
        var traces = new List<RestorePointSearchResult>();
        foreach (var own in records.OrderByDescending(static one => one.Time).GroupBy(static one => one.Cluster))
        {
            foreach (var record in own)
            {
                if (await record.ReadAsync(sink, time, cancellationToken) is { } trace)
                {
                    traces.Add(trace);
                    break;
                }
            }
        }

        return traces;
    }

    private async Task<RestorePointSearchResult?> ReadAsync(
        IRaftBackupSink sink,
        DateTimeOffset time,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await BackupManifest.ReadAsync(sink, Name, File, cancellationToken) is { } found
                ? RestorePointSearchResult.Of(found) with
                {
                    Name = null,
                }
                : null;
        }
        catch (Exception exception) when (exception is InvalidDataException || ChainFiles.IsRefusal(exception))
        {
            var problem = $"The record '{Name}', which may tell of a restore, cannot be read: {exception.Message}";
            return new(Cluster, Time) { Lost = Time <= time ? new(Time, problem) : null };
        }
    }

    [GeneratedRegex(@"\Acluster-([0-9a-f]{32})\.(.+)\z")]
    private static partial Regex Whole();
}
