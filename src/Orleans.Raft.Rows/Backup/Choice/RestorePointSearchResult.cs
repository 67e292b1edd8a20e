using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// What one chain or one <see cref="ClusterLineageFile"/> contributes to the <see cref="RestorePointChoice"/> for a
/// time. Silos send these to each other as JSON, so the names must not change.
/// </summary>
/// <param name="Cluster">The cluster that wrote it; null if none of its manifests can be read.</param>
/// <param name="LastWrite">When that cluster last added to it, whatever time is asked for.</param>
internal sealed record RestorePointSearchResult(Guid? Cluster, DateTimeOffset LastWrite)
{
    private const int ChainsAtOnce = 8;

    /// <summary>The chain's full backup; null for a record.</summary>
    public string? Name { get; init; }

    public string? ServiceId { get; init; }

    public RaftBackupOrigin? Origin { get; init; }

    /// <summary>The newest restore point up to the time whose files are there, as are those that it builds on.</summary>
    [JsonPropertyName("mark")]
    public RaftBackup? RestorePoint { get; init; }

    /// <summary>A newer restore point that was completed, may be up to the time, and cannot be restored.</summary>
    public LostRestorePoint? Lost { get; init; }

    /// <summary>What a manifest tells about its cluster.</summary>
    public static RestorePointSearchResult Of(RaftBackup backup) =>
        new(backup.Cluster, backup.Chain?.Until ?? backup.Time)
        {
            Name = IncrementName.BaseOf(backup.Name),
            ServiceId = backup.ServiceId,
            Origin = backup.Origin,
        };

    /// <summary>The traces of all chains and records in a sink.</summary>
    /// <param name="sink">Where they are.</param>
    /// <param name="time">The time that is asked for.</param>
    /// <param name="isThorough">Whether the lengths of all files that each cluster's newest restore point builds on are
    /// compared, which takes a request for each increment.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    public static async Task<List<RestorePointSearchResult>> ReadAllAsync(
        IRaftBackupSink sink,
        DateTimeOffset time,
        bool isThorough,
        CancellationToken cancellationToken
    )
    {
        var listing = await ChainListing.ReadAsync(sink, cancellationToken);
        var traces = await ClusterLineageFile.ReadAllAsync(sink, listing.Records, time, cancellationToken);
        foreach (var some in listing.Bases.Chunk(ChainsAtOnce))
        {
            var found = await Task.WhenAll(some.Select(name => SearchAsync(name, readsAll: false)));
            traces.AddRange(found.OfType<RestorePointSearchResult>());
        }

        var chains = traces
            .Where(one => isThorough && one.RestorePoint is not null)
            .OrderByDescending(static one => one.RestorePoint!.Time);
        foreach (var own in chains.ToLookup(static one => one.Cluster))
        {
            // If a chain turns out shorter, another one may have the newest restore point.
            var reached = DateTimeOffset.MinValue;
            foreach (var trace in own.TakeWhile(one => one.RestorePoint!.Time > reached))
            {
                var found = traces[traces.IndexOf(trace)] = await SearchAsync(trace.Name!, readsAll: true) ?? trace;
                if (found.RestorePoint?.Time > reached)
                {
                    reached = found.RestorePoint.Time;
                }
            }
        }

        return traces;

        Task<RestorePointSearchResult?> SearchAsync(string name, bool readsAll) =>
            RestorePointSearch.RunAsync(sink, name, listing.Increments[name], time, readsAll, cancellationToken);
    }
}

/// <summary>A restore point that cannot be restored.</summary>
/// <param name="Time">Its moment, as well as that is known.</param>
/// <param name="Problem">Names it and says why, in sentences.</param>
internal sealed record LostRestorePoint(DateTimeOffset Time, string Problem);
