namespace Orleans.Raft.Storage.Backup;

/// <summary>What an import has done with one item; see <see cref="RaftImportProgress"/>.</summary>
internal enum ImportOutcome
{
    Absent,
    Written,
    Restored,
    Kept,
    Cleared,
    Untraced,
    WrittenUntraced,
    Erased,
    Refused,
}

/// <summary>What imports of states and of reminders have in common: several items at once, and the counts.</summary>
internal static class ImportRun
{
    /// <summary>How often the write of one item is tried.</summary>
    public const int MaxAttempts = 10;

    /// <summary>How many items are written at once, unless the caller says otherwise.</summary>
    public const int Parallelism = 16;

    // An item that is rejected as busy is offered again for a minute.
    private const int MaxRejections = 240;
    private static readonly TimeSpan BusyPause = TimeSpan.FromMilliseconds(250);

    /// <summary>Checks a caller's argument.</summary>
    public static void RequireDefined(RaftImportMode mode)
    {
        if (!Enum.IsDefined(mode))
        {
            throw new ArgumentOutOfRangeException(nameof(mode), mode, "The value is not a valid import mode.");
        }
    }

    /// <summary>Writes all items, and reports after each.</summary>
    public static async Task<RaftImportProgress> RunAsync<T>(
        IAsyncEnumerable<T> items,
        Func<T, CancellationToken, Task<ImportOutcome>> write,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken,
        int parallelism = Parallelism
    )
    {
        var gate = new Lock();
        RaftImportProgress counts = default;
        await Parallel.ForEachAsync(
            items,
            new ParallelOptions { MaxDegreeOfParallelism = parallelism, CancellationToken = cancellationToken },
            async (item, _) =>
            {
                // Not the loop's token, which a failure cancels: items read before the damage must still be written.
                var outcome = await WriteWhenAdmittedAsync(item, write, cancellationToken);
                lock (gate)
                {
                    counts = Add(counts, outcome);
                    progress?.Report(counts);
                }
            }
        );
        return counts;
    }

    /// <summary>Offers an item again while it is rejected as busy.</summary>
    public static async Task<TResult> WriteWhenAdmittedAsync<T, TResult>(
        T item,
        Func<T, CancellationToken, Task<TResult>> write,
        CancellationToken cancellationToken
    )
    {
        for (var rejections = 0; ; rejections++)
        {
            try
            {
                return await write(item, cancellationToken);
            }
            catch (RaftBusyException) when (rejections < MaxRejections)
            {
                await Task.Delay(BusyPause, Platform.Current.Time, cancellationToken);
            }
        }
    }

    /// <summary>Whether an item with this outcome is stored.</summary>
    public static bool IsWritten(this ImportOutcome outcome) =>
        outcome is ImportOutcome.Written or ImportOutcome.Restored or ImportOutcome.WrittenUntraced;

    /// <summary>The counts with one more item.</summary>
    public static RaftImportProgress Add(RaftImportProgress counts, ImportOutcome outcome) =>
        Count(counts with { Read = counts.Read + 1 }, outcome);

    private static RaftImportProgress Count(RaftImportProgress counts, ImportOutcome outcome) =>
        outcome switch
        {
            ImportOutcome.Absent => counts with { Absent = counts.Absent + 1 },
            ImportOutcome.Written => counts with { Written = counts.Written + 1 },
            ImportOutcome.Restored => counts with { Written = counts.Written + 1, Restored = counts.Restored + 1 },
            ImportOutcome.WrittenUntraced => counts with
            {
                Written = counts.Written + 1,
                WrittenUntraced = counts.WrittenUntraced + 1,
            },
            ImportOutcome.Erased => counts with { Erased = counts.Erased + 1 },
            ImportOutcome.Refused => counts with { Refused = counts.Refused + 1 },
            ImportOutcome.Kept => counts with { Kept = counts.Kept + 1 },
            ImportOutcome.Cleared => counts with { Cleared = counts.Cleared + 1 },
            ImportOutcome.Untraced => counts with { Untraced = counts.Untraced + 1 },
        };
}
