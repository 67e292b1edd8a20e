namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// What one chain or one <see cref="ClusterRecord"/> contributes to the <see cref="MarkChoice"/> for a time. Silos send
/// these to each other as JSON, so the names must not change.
/// </summary>
/// <param name="Cluster">The cluster that wrote it; null if none of its manifests can be read.</param>
/// <param name="LastWrite">When that cluster last added to it, whatever time is asked for.</param>
internal sealed record BackupTrace(Guid? Cluster, DateTimeOffset LastWrite)
{
    private const int ChainsAtOnce = 8;

    /// <summary>The chain's full backup; null for a record.</summary>
    public string? Name { get; init; }

    public string? ServiceId { get; init; }

    public RaftBackupOrigin? Origin { get; init; }

    /// <summary>The newest mark up to the time whose files are there, as are those that it builds on.</summary>
    public RaftBackup? Mark { get; init; }

    /// <summary>A newer mark that was completed, may be up to the time, and cannot be restored.</summary>
    public LostMark? Lost { get; init; }

    /// <summary>What a manifest tells about its cluster.</summary>
    public static BackupTrace Of(RaftBackup backup) =>
        new(backup.Cluster, backup.Chain?.Until ?? backup.Time)
        {
            Name = IncrementName.BaseOf(backup.Name),
            ServiceId = backup.ServiceId,
            Origin = backup.Origin,
        };

    /// <summary>The traces of all chains and records in a sink.</summary>
    public static async Task<List<BackupTrace>> ReadAllAsync(
        IRaftBackupSink sink,
        DateTimeOffset time,
        CancellationToken cancellationToken
    )
    {
        var listing = await ChainListing.ReadAsync(sink, cancellationToken);
        var traces = await ClusterRecord.ReadAllAsync(sink, listing.Records, time, cancellationToken);
        foreach (var some in listing.Bases.Chunk(ChainsAtOnce))
        {
            var found = await Task.WhenAll(
                some.Select(name => ChainSearch.RunAsync(sink, name, listing.Increments[name], time, cancellationToken))
            );
            traces.AddRange(found.OfType<BackupTrace>());
        }

        return traces;
    }
}

/// <summary>A mark that cannot be restored.</summary>
/// <param name="Time">Its moment, as well as that is known.</param>
/// <param name="Problem">Names it and says why, in sentences.</param>
internal sealed record LostMark(DateTimeOffset Time, string Problem);
