namespace Orleans.Raft.Storage.Backup;

/// <summary>The full backups and increments in a sink. It opens the manifests of only a few increments in each chain.</summary>
internal sealed class ChainListing
{
    // The newest name may be that of an attempt that is running. If more are no restore points, listing the files is cheaper.
    private const int TriesBeforeListing = 2;

    private const int ParallelDeletions = 8;

    private readonly IRaftBackupSink _sink;
    private readonly string[] _names;

    private ChainListing(IRaftBackupSink sink, string[] names)
    {
        _sink = sink;
        _names = names;
        Increments = IncrementName.ByBase(names);
    }

    /// <summary>The increments by their full backups, the newest first. Some may be incomplete.</summary>
    public ILookup<string, IncrementName> Increments { get; }

    /// <summary>
    /// The names that may be those of full backups, including the ones that only increments are left of.
    /// </summary>
    public IEnumerable<string> Bases =>
        _names
            .Where(static name => ClusterLineageFile.Parse(name) is null && !ErasureFolder.IsName(name))
            .Select(IncrementName.BaseOf)
            .Distinct();

    public IEnumerable<ClusterLineageFile> Records =>
        _names.Select(ClusterLineageFile.Parse).OfType<ClusterLineageFile>();

    public static async Task<ChainListing> ReadAsync(IRaftBackupSink sink, CancellationToken cancellationToken) =>
        new(sink, [.. (await sink.ListAsync(cancellationToken)).Where(BackupNames.IsValid)]);

    /// <summary>A listing that has at least the increments of one backup. The sink is not asked if it can't have any.</summary>
    public static async Task<ChainListing> ReadAsync(
        IRaftBackupSink sink,
        string name,
        CancellationToken cancellationToken
    ) => IncrementName.MayBeBase(name) ? await ReadAsync(sink, cancellationToken) : new(sink, []);

    /// <summary>Whether a listed backup only stands for one whose increments are left without it.</summary>
    public static bool IsLost(RaftBackup listed) =>
        listed is { Problem: not null, IsScheduled: true } && listed.Id == Guid.Empty;

    /// <summary>Whether a listed backup is complete, but the sink does not give its newest increment.</summary>
    public static bool IsRefused(RaftBackup listed) => listed is { Problem: not null, Chain: not null };

    /// <summary>The full backups with their chains, the newest first.</summary>
    public async Task<IReadOnlyList<RaftBackup>> ListAsync(CancellationToken cancellationToken)
    {
        var backups = new List<RaftBackup>();
        foreach (var name in Bases)
        {
            var own = await _sink.DescribeAsync(name, cancellationToken);
            try
            {
                if (await AddChainAsync(name, own, cancellationToken) is { } found)
                {
                    backups.Add(found);
                }
            }
            catch (Exception exception) when (ChainFiles.IsRefusal(exception))
            {
                // Only the name tells how far the chain reaches.
                var newest = Increments[name].First();
                var problem = RestorePointTexts.Unread(name, exception.Message);
                var chain = new RaftBackupChain
                {
                    Increments = newest.Number,
                    Newest = newest.Text,
                    Until = newest.Begun,
                };
                backups.Add(
                    own is { Problem: null }
                        ? own with
                        {
                            Problem = problem,
                            Chain = chain,
                        }
                        : new() { Name = name, Problem = problem }
                );
            }
        }

        return [.. backups.OrderByDescending(static backup => backup.Time)];
    }

    /// <summary>One full backup as <see cref="ListAsync"/> shows it; null if there is none.</summary>
    /// <exception cref="IOException">The sink does not give the manifest of an increment.</exception>
    public async Task<RaftBackup?> DescribeAsync(string name, CancellationToken cancellationToken) =>
        await AddChainAsync(name, await _sink.DescribeAsync(name, cancellationToken), cancellationToken);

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
                    States = place.States,
                    Reminders = place.Reminders,
                },
            }
            : full;

    /// <summary>Stands for a full backup whose increments are left without it; null if there are none that say so.</summary>
    public async Task<RaftBackup?> DescribeLostAsync(string name, CancellationToken cancellationToken) =>
        await FindFirstAsync(Increments[name], tries: 0, static _ => true, cancellationToken) is { } found
            ? found with
            {
                Name = name,
                Id = Guid.Empty,
                Increment = null,
                Problem = $"The backup '{name}' is missing, so its increments can't be restored.",
            }
            : null;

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

    // Increments build only on a complete backup, so one that has some and seems incomplete has lost its manifest.
    private async Task<RaftBackup?> AddChainAsync(string name, RaftBackup? own, CancellationToken cancellationToken) =>
        own switch
        {
            { Problem: null } => WithChain(own, await NewestAsync(own, cancellationToken)),
            null or { IsScheduled: true } => await DescribeLostAsync(name, cancellationToken) ?? own,
            _ => own,
        };

    // Increments behind a missing number can't be restored.
    private Task<RaftBackup?> NewestAsync(RaftBackup full, CancellationToken cancellationToken)
    {
        var unbroken = Increments[full.Name]
            .Reverse()
            .Aggregate(0, static (last, one) => one.Number == last + 1 ? last + 1 : last);
        return FindFirstAsync(
            Increments[full.Name].Where(one => one.Number <= unbroken),
            TriesBeforeListing,
            static found => found is { Problem: null, Increment: not null },
            cancellationToken
        );
    }

    // Some stores keep the names of failed and deleted increments, so there may be any number without a file.
    private async Task<RaftBackup?> FindFirstAsync(
        IEnumerable<IncrementName> increments,
        int tries,
        Func<RaftBackup, bool> isWanted,
        CancellationToken cancellationToken
    )
    {
        var files = ChainFiles.Unlisted(_sink);
        foreach (var (place, name) in increments.Index())
        {
            if (place == tries)
            {
                files = await ChainFiles.ReadAsync(_sink, name.Base, cancellationToken);
            }

            if (
                files.MayHave(name.Text)
                && await TryReadAsync(name.Text, cancellationToken) is { } found
                && isWanted(found)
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
            // It is no restore point that can be restored. A verification names the damage.
            return null;
        }
    }
}
