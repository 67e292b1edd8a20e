namespace Orleans.Raft.Storage.Backup;

/// <summary>The full backups and increments in a sink. It opens the manifests of only a few increments in each chain.</summary>
internal sealed class ChainListing
{
    // An interrupted attempt leaves one name. More than these mean that the chain is being deleted or copied.
    private const int MaxTries = 16;

    private const int ParallelDeletions = 8;

    private readonly IRaftBackupSink _sink;
    private readonly string[] _names;

    private ChainListing(IRaftBackupSink sink, string[] names) =>
        (_sink, _names, Increments) = (sink, names, IncrementName.ByBase(names));

    /// <summary>The increments by their full backups, the newest first. Some may be incomplete.</summary>
    public ILookup<string, IncrementName> Increments { get; }

    public static async Task<ChainListing> ReadAsync(IRaftBackupSink sink, CancellationToken cancellationToken) =>
        new(sink, [.. (await sink.ListAsync(cancellationToken)).Where(BackupNames.IsValid)]);

    /// <summary>A listing that has at least the increments of one backup. The sink is not asked if it can't have any.</summary>
    public static async Task<ChainListing> ReadAsync(
        IRaftBackupSink sink,
        string name,
        CancellationToken cancellationToken
    ) => IncrementName.MayBeBase(name) ? await ReadAsync(sink, cancellationToken) : new(sink, []);

    /// <summary>
    /// Of the marks up to a time, the one to restore: the newest, unless it is of an empty cluster. A cluster that
    /// replaces a lost one has the same schedule, and takes such backups until it is restored.
    /// </summary>
    /// <param name="marks">The newest mark of each chain.</param>
    /// <param name="serviceId">The service whose marks are preferred.</param>
    /// <param name="cluster">Among those, the cluster whose marks are preferred: a copy of it may use the same sink.</param>
    /// <exception cref="RaftException">None is of that service, and they are of several others.</exception>
    public static RaftBackup? Choose(IEnumerable<RaftBackup> marks, string? serviceId, Guid? cluster = null)
    {
        RaftBackup[] all = [.. marks];
        var usable = Prefer(all, static one =>
            one.Increment?.RecordsBefore > 0 || one.Parts.Any(static part => part.Records > 0)
        );
        var own = Prefer(Prefer(usable, one => one.ServiceId == serviceId), one => one.Cluster == cluster);
        return
            own.Select(static one => one.ServiceId).Distinct().Order(StringComparer.Ordinal).ToArray()
                is [_, _, ..] services
            ? throw new RaftException(
                $"The backups are of several services: {string.Join(", ", services)}. Choose a backup or increment by its "
                    + "name, and give each service a place of its own."
            )
            : own.MaxBy(static one => one.Time);

        static RaftBackup[] Prefer(RaftBackup[] some, Predicate<RaftBackup> isBetter) =>
            Array.FindAll(some, isBetter) is [_, ..] better ? better : some;
    }

    /// <summary>The full backups with their chains, the newest first.</summary>
    public async Task<IReadOnlyList<RaftBackup>> ListAsync(CancellationToken cancellationToken)
    {
        var backups = new List<RaftBackup>();
        foreach (var name in _names.Select(IncrementName.BaseOf).Distinct())
        {
            backups.AddRange(await DescribeAsync(name, cancellationToken) is { } found ? [found] : []);
        }

        return [.. backups.OrderByDescending(static backup => backup.Time)];
    }

    /// <summary>One full backup as <see cref="ListAsync"/> shows it; null if there is none.</summary>
    public async Task<RaftBackup?> DescribeAsync(string name, CancellationToken cancellationToken) =>
        await _sink.DescribeAsync(name, cancellationToken) switch
        {
            null => await DescribeLostAsync(name, cancellationToken),
            { Problem: null } full => WithChain(
                full,
                await NewestAsync(full, DateTimeOffset.MaxValue, cancellationToken)
            ),
            var unusable => unusable,
        };

    /// <summary>A full backup with the <see cref="RaftBackup.Chain"/> that ends with an increment.</summary>
    public static RaftBackup WithChain(RaftBackup full, RaftBackup? newest) =>
        newest?.Increment is { } place
            ? full with
            {
                Chain = new()
                {
                    Increments = place.Number,
                    Newest = newest.Name,
                    Until = newest.Time,
                    Bytes = place.BytesBefore + newest.Bytes - full.Bytes,
                },
            }
            : full;

    /// <summary>The newest mark of each chain up to a time.</summary>
    public async Task<List<RaftBackup>> FindMarksAsync(DateTimeOffset time, CancellationToken cancellationToken)
    {
        var (marks, damaged) = (new List<RaftBackup>(), new List<(DateTimeOffset Begun, string Problem)>());
        foreach (var name in _names.Where(static name => IncrementName.Parse(name) is null).Distinct())
        {
            try
            {
                if (
                    await _sink.FindAsync(name, cancellationToken) is { Problem: null, Increment: null } full
                    && full.Time <= time
                )
                {
                    marks.Add(await NewestAsync(full, time, cancellationToken) ?? full);
                }
            }
            catch (InvalidDataException exception)
            {
                damaged.AddRange(
                    IncrementName.TimeOf(name) is { } begun && begun <= time ? [(begun, exception.Message)] : []
                );
            }
        }

        // Neither a sink that fails nor a damaged manifest may look as if there were only older marks.
        return damaged.Find(one => marks.TrueForAll(mark => mark.Time < one.Begun)) is { Problem: not null } newest
            ? throw new RaftException(
                $"{newest.Problem} To use an older mark, give a time before {MarkTime.Show(newest.Begun)}."
            )
            : marks;
    }

    /// <summary>Stands for a full backup whose increments are left without it; null if there are none that say so.</summary>
    public async Task<RaftBackup?> DescribeLostAsync(string name, CancellationToken cancellationToken)
    {
        foreach (var increment in Increments[name].Take(MaxTries))
        {
            if (await TryReadAsync(increment.Text, cancellationToken) is { } found)
            {
                return found with
                {
                    Name = name,
                    Id = Guid.Empty,
                    Increment = null,
                    Problem = $"The backup '{name}' is missing, so its increments can't be restored.",
                };
            }
        }

        return null;
    }

    /// <summary>
    /// Deletes the increments of a full backup, which has the same files. The newest go first, so an interruption
    /// leaves a shorter chain.
    /// </summary>
    public async Task DeleteIncrementsAsync(RaftBackup full, CancellationToken cancellationToken)
    {
        foreach (var some in Increments[full.Name].Chunk(ParallelDeletions))
        {
            await Task.WhenAll(
                some.Select(one => _sink.DeleteIncompleteAsync(full with { Name = one.Text }, cancellationToken))
            );
        }
    }

    // Increments behind a missing number can't be restored.
    private async Task<RaftBackup?> NewestAsync(
        RaftBackup full,
        DateTimeOffset time,
        CancellationToken cancellationToken
    )
    {
        var unbroken = Increments[full.Name]
            .Reverse()
            .Aggregate(0, static (last, one) => one.Number == last + 1 ? last + 1 : last);
        foreach (
            var name in Increments[full.Name].Where(one => one.Number <= unbroken && one.Begun <= time).Take(MaxTries)
        )
        {
            if (
                await TryReadAsync(name.Text, cancellationToken) is { Problem: null, Increment: not null } found
                && found.Time <= time
            )
            {
                return found;
            }
        }

        return null;
    }

    private async Task<RaftBackup?> TryReadAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            return await _sink.FindAsync(name, cancellationToken);
        }
        catch (InvalidDataException)
        {
            // It is no mark that can be restored. A verification names the damage.
            return null;
        }
    }
}
