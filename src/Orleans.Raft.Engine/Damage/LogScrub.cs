namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Checks the files of a log that is in use. Every batch up to one that was durable when the check began must be whole,
/// in an unbroken sequence. The log releases segments meanwhile, but only after the manifest has ceased to list them.
/// So a finding counts only if the manifest still lists its segment afterwards.
/// </summary>
/// <param name="files">The disk.</param>
/// <param name="paths">The data directory.</param>
internal sealed class LogScrub(IFileSystem files, WalPaths paths)
{
    /// <summary>Describes a segment that is gone, or damage to the small files; null if there is none.</summary>
    public string? FindMissing()
    {
        try
        {
            var missing = ReadManifest().Segments.Select(static listed => listed.Segment).Where(IsGone).ToArray();
            return missing.Where(IsListed).Select(id => $"{paths.Segment(id)} is gone").FirstOrDefault();
        }
        catch (Exception e) when (Describe(e) is { } damage)
        {
            return damage;
        }
    }

    /// <summary>Reads all segments. Returns the damage, or null.</summary>
    public async Task<string?> RunAsync(ILogStore log, Func<long, Task> pace)
    {
        try
        {
            return await ReadSegmentsAsync(log, pace).ConfigureAwait(false);
        }
        catch (Exception e) when (Describe(e) is { } damage)
        {
            return damage;
        }
    }

    /// <summary>
    /// The damage that a failed read shows, without the advice for a directory that does not open; null if it shows none.
    /// </summary>
    public static string? Describe(Exception failure)
    {
        if (failure is CorruptionException e)
        {
            return $"{e.File}, offset {e.Offset}: expected {e.Expected}, found {e.Found}";
        }

        return DiskError.IsBadMedium(failure) ? failure.Message : null;
    }

    private async Task<string?> ReadSegmentsAsync(ILogStore log, Func<long, Task> pace)
    {
        var durable = log.DurableSequence ?? 0;
        var manifest = ReadManifest();
        var next = 0L;
        var end = (Segment: 0L, Damage: "");
        foreach (var listed in manifest.Segments.TakeWhile(_ => next <= durable))
        {
            var began = next;
            var bytes = 0L;
            try
            {
                using var file = files.Open(paths.Segment(listed.Segment), readOnly: true);
                bytes = file.Length;
                var reader = new SegmentReader(new Segment(file, listed.Segment, bytes), manifest.StoreId);
                if (next <= 0)
                {
                    next = FindFirst(reader, listed);
                }

                began = next;
                while (next <= (listed.IsSealed ? listed.LastSequence : durable) && reader.TryRead(next, out _, out _))
                {
                    next++;
                }

                // A segment that does not continue the sequence shows that the one before it ends too early.
                if (next > began || end.Segment == 0)
                {
                    end = (
                        listed.Segment,
                        $"{file.Path}, offset {reader.Offset}: expected batch {next}, found {reader.Problem}"
                    );
                }
            }
            catch (IOException) when (!IsListed(listed.Segment))
            {
                // The segment was released.
            }

            // The file of a released segment may have been reused while it was read. The sequence begins anew after it.
            if (!IsListed(listed.Segment))
            {
                next = 0;
                end = (0, "");
            }

            await pace(bytes).ConfigureAwait(false);
        }

        return next > 0 && next <= durable && IsListed(end.Segment) ? end.Damage : null;
    }

    private static long FindFirst(SegmentReader reader, ManifestEntry listed)
    {
        if (listed.IsSealed)
        {
            return listed.FirstSequence;
        }

        return listed.Segment == 1 ? 1 : reader.FindAtLeast(0)?.Sequence ?? 1;
    }

    private Manifest ReadManifest() =>
        Manifest.ReadFor(files, paths.Manifest, IdentityFile.Read(files, paths.Identity).StoreId);

    private bool IsGone(long segment) => EngineDirectory.IsGone(paths.Segment(segment));

    private bool IsListed(long segment) => ReadManifest().Segments.Any(listed => listed.Segment == segment);
}
