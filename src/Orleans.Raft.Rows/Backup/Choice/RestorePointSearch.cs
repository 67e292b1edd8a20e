namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Makes the <see cref="RestorePointSearchResult"/> of one chain. It lists the chain's files, and usually reads only
/// the manifests near the time.
/// <para>
/// An increment counts as completed if it has a manifest, if it has parts but is not marked as incomplete, or if one
/// with a higher number was begun. So the last attempt, which the loss of the cluster may have interrupted, is no lost
/// restore point.
/// </para>
/// </summary>
internal sealed class RestorePointSearch(
    ChainFiles files,
    string name,
    IncrementName[] increments,
    DateTimeOffset time,
    bool readsAll
)
{
    /// <summary>The chain's trace; null if the name is not that of a backup, or all its files are gone.</summary>
    /// <param name="sink">Where it is.</param>
    /// <param name="name">The full backup.</param>
    /// <param name="increments">Its increments, the newest first.</param>
    /// <param name="time">The time that is asked for.</param>
    /// <param name="readsAll">Whether it reads all manifests up to the time, to find a file that is cut off.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    public static async Task<RestorePointSearchResult?> RunAsync(
        IRaftBackupSink sink,
        string name,
        IEnumerable<IncrementName> increments,
        DateTimeOffset time,
        bool readsAll,
        CancellationToken cancellationToken
    )
    {
        // A folder with another name may hold any number of files that are no backup.
        var files =
            IncrementName.MayBeBase(name) || await sink.DescribeAsync(name, cancellationToken) is not null
                ? await ChainFiles.ReadAsync(sink, name, cancellationToken)
                : null;
        return files is null
            ? null
            : await new RestorePointSearch(
                files,
                name,
                [.. increments.Where(one => files.MayHave(one.Text))],
                time,
                readsAll
            ).RunAsync(cancellationToken);
    }

    private async Task<RestorePointSearchResult?> RunAsync(CancellationToken cancellationToken)
    {
        var full = files.MayHave(name)
            ? await files.ExamineAsync(name, [], known: null, cancellationToken)
            : new(null, null);
        if (full is { Manifest: { Increment: null } manifest, Problem: null })
        {
            return manifest.Time <= time
                ? await FollowAsync(TraceOf(manifest), manifest, cancellationToken)
                : TraceOf(manifest);
        }

        // An increment under another name is no restore point, because a restore would not find its chain.
        return full.Manifest?.Increment is not null ? null : await DescribeBrokenAsync(full, cancellationToken);
    }

    private async Task<RestorePointSearchResult> FollowAsync(
        RestorePointSearchResult trace,
        RaftBackup full,
        CancellationToken cancellationToken
    )
    {
        var gap = FindGap(full);
        var restorePoint = full;
        var lost = default(LostRestorePoint);
        if (readsAll)
        {
            gap = Math.Min(gap, await FindDamageAsync(full, cancellationToken));
        }

        IncrementName? found = null;
        foreach (var increment in increments.Where(one => one.Begun <= time))
        {
            // If an attempt was repeated within a second, the names do not tell which of the two is later.
            if (found is not null && (increment.Number, increment.Begun) != (found.Number, found.Begun))
            {
                break;
            }

            if (increment.Number >= gap && lost is not null)
            {
                continue;
            }

            var link = await files.ExamineAsync(increment.Text, full.Parts, known: null, cancellationToken);
            if (!link.WasCompleted || link.Manifest?.Time > time)
            {
                continue;
            }

            if (link.Problem is null && increment.Number < gap)
            {
                if (found is null || link.Manifest!.Time > restorePoint.Time)
                {
                    restorePoint = link.Manifest!;
                }

                found = increment;
                continue;
            }

            lost ??= new(
                link.Manifest?.Time ?? increment.Begun,
                link.Problem
                    ?? $"The increment '{increment.Text}' builds on {RestorePointTexts.Link(name, gap)}, which is missing or damaged."
            );
        }

        // Without a name, nothing tells how long after its predecessor it was taken.
        if (
            gap == (restorePoint.Increment?.Number ?? 0) + 1
            && !increments.Any(one => one.Number == gap && one.Begun > time)
        )
        {
            lost ??= new(
                restorePoint.Time,
                $"The next restore point, {RestorePointTexts.Link(name, gap)}, is missing or incomplete."
            );
        }

        // The time in a name is cut to seconds.
        return trace with
        {
            RestorePoint = restorePoint,
            Lost = lost?.Time <= restorePoint.Time ? lost with { Time = restorePoint.Time.AddTicks(1) } : lost,
        };
    }

    // The first number that later increments build on, and of which a file is missing.
    private int FindGap(RaftBackup full)
    {
        var whole = increments
            .Where(one =>
                files.MayHave(one.Text, BackupManifest.Complete)
                && full.Parts.All(part => files.MayHave(one.Text, part.File))
            )
            .Select(static one => one.Number)
            .ToHashSet();
        var needed = increments is [var newest, ..] ? Math.Max(newest.Number - 1, 0) : 0;
        return Enumerable.Range(1, needed).FirstOrDefault(number => !whole.Contains(number), int.MaxValue);
    }

    // The first number up to the time that has a damaged increment, and no intact one.
    private async Task<int> FindDamageAsync(RaftBackup full, CancellationToken cancellationToken)
    {
        var links = await ChainInspector.ExamineAllAsync(increments.Where(one => one.Begun <= time), one =>
            files.ExamineAsync(one.Text, full.Parts, known: null, cancellationToken)
        );
        return links
            .Where(link => link.State is { WasCompleted: true, IsUnread: false } && !(link.State.Manifest?.Time > time))
            .GroupBy(static link => link.Name.Number)
            .Where(static same => same.All(static link => link.State.Problem is not null))
            .Select(static same => same.Key)
            .Append(int.MaxValue)
            .Min();
    }

    // No restore point of the chain can be restored. The newest increment up to the time tells how much that loses, and
    // whose it is.
    private async Task<RestorePointSearchResult?> DescribeBrokenAsync(
        ChainLinkState full,
        CancellationToken cancellationToken
    )
    {
        var known = full.Manifest ?? full.Plan;
        var newest = default(DateTimeOffset?);
        foreach (var increment in increments.Where(one => one.Begun <= time))
        {
            var link = await files.ExamineAsync(increment.Text, [], known: null, cancellationToken);
            known ??= link.Manifest ?? link.Plan;
            if (link.WasCompleted && !(link.Manifest?.Time > time))
            {
                newest = link.Manifest?.Time ?? increment.Begun;
                break;
            }
        }

        var moment = newest
            ?? (full.WasCompleted ? full.Manifest?.Time ?? IncrementName.TimeOf(name) ?? LatestPossible() : null);
        var lost =
            moment <= time
                ? new LostRestorePoint(
                    moment.Value,
                    full.Problem ?? $"The backup '{name}' is missing, so its increments can't be restored."
                )
                : null;
        if (known is not null)
        {
            return TraceOf(known) with { Lost = lost };
        }

        if (lost is not null)
        {
            return new(Cluster: null, lost.Time) { Name = name, Lost = lost };
        }

        return null;
    }

    // A manifest is written after its restore point.
    private DateTimeOffset LatestPossible() =>
        files.Find(name, BackupManifest.Complete)?.Written is { } written && written < time ? written : time;

    private RestorePointSearchResult TraceOf(RaftBackup link) =>
        RestorePointSearchResult.Of(link) with
        {
            LastWrite = increments.Select(static one => one.Begun).Append(link.Time).Max(),
        };
}
