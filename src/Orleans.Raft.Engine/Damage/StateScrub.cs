namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Checks the files of a state store that is in use, by reading all blocks of rows through a second, read-only instance
/// of the database. The store's compactions delete files meanwhile, which fails that instance. The scrub then opens
/// another, and continues at the same key. Only an error that several instances meet in a row is damage.
/// </summary>
/// <remarks>
/// It begins at a random file and wraps around, so a silo that always restarts before the end still checks every file in
/// time.
/// </remarks>
internal static class StateScrub
{
    private const int Repeats = 3;
    private const int Portion = 256 << 10;
    private const int LeastRowBytes = 128;
    private const int MaxOpenFiles = 32;

    // What an opening counts as, which also separates the attempts in time.
    private const int OpeningBytes = 2 << 20;

    // An instance keeps files open that the store has deleted, so it is replaced after this many bytes.
    private const long SliceBytes = 1L << 30;

    /// <summary>
    /// Whether an error of RocksDB shows damaged or missing files. A lack of space, memory or file handles does not.
    /// </summary>
    public static bool IsDamage(RocksDbException error) =>
        error.Message.Contains("Corruption", StringComparison.Ordinal)
        || error.Message.Contains("No such file", StringComparison.Ordinal)
        || error.Message.Contains("Input/output error", StringComparison.Ordinal)
        || error.Message.Contains("Bad message", StringComparison.Ordinal)
        || error.Message.Contains("Structure needs cleaning", StringComparison.Ordinal);

    /// <summary>Reads everything. Returns the damage, or null.</summary>
    public static async Task<string?> RunAsync(string path, Func<long, Task> pace)
    {
        var cursor = new Cursor();
        var last = "";
        var repeats = 0;
        while (!cursor.IsAtEnd)
        {
            try
            {
                await pace(OpeningBytes).ConfigureAwait(false);
                await ReadSliceAsync(path, cursor, pace).ConfigureAwait(false);
            }
            catch (Exception e) when (Describe(path, e) is { } damage)
            {
                (last, repeats) = (damage, damage == last ? repeats + 1 : 1);
                if (repeats == Repeats)
                {
                    return damage;
                }
            }
        }

        return null;
    }

    private static string? Describe(string path, Exception failure) =>
        failure is RocksDbException e && IsDamage(e) ? $"{path}: {e.Message}" : LogScrub.Describe(failure);

    private static async Task ReadSliceAsync(string path, Cursor cursor, Func<long, Task> pace)
    {
        RocksManifest.Check(path);
        using var options = new RocksOptions();
        options.Set($"max_open_files={MaxOpenFiles}");

        // Rows of deleted generations are read too: a compaction would fail on them.
        using var reading = new RocksReadOptions().BypassCache().ShowDeletedRanges();
        using (var database = RocksDb.OpenReadOnly(options, path))
        using (var iterator = database.NewIterator(reading))
        {
            var unpaid = 0L;
            var read = 0L;
            cursor.Start ??= cursor.Key = ChooseStart(database);
            for (iterator.Seek(cursor.Key); cursor.Covers(iterator) && read < SliceBytes; iterator.Next())
            {
                unpaid += Math.Max(LeastRowBytes, iterator.Key.Length + iterator.Value.Length);
                if (unpaid >= Portion)
                {
                    cursor.Key = iterator.Key.ToArray();
                    await pace(unpaid).ConfigureAwait(false);
                    (unpaid, read) = (0, read + unpaid);
                }
            }

            // An iterator that meets a damaged block ends as if there were no more rows; only this call reports it.
            iterator.ThrowIfFailed();
            if (!cursor.Covers(iterator))
            {
                cursor.IsAtEnd = cursor.HasWrapped || cursor.Start is [0];
                cursor.Key = [0];
                cursor.HasWrapped = true;
            }
        }
    }

    private static byte[] ChooseStart(RocksDb database) =>
        database.ListFiles() is [_, ..] files
            ? files[Platform.Current.NewNumber() % (ulong)files.Length].FirstKey
            : [0];

    private sealed class Cursor
    {
        public byte[] Key { get; set; } = [0];

        public byte[]? Start { get; set; }

        public bool HasWrapped { get; set; }

        public bool IsAtEnd { get; set; }

        public bool Covers(RocksIterator iterator) =>
            iterator.IsValid && (!HasWrapped || iterator.Key.SequenceCompareTo(Start) < 0);
    }
}
