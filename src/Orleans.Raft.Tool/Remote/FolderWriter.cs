using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Tool;

/// <summary>
/// Stores the files that a job sends: one backup, or the links of one chain, each in its folder and the oldest first.
/// <para>
/// A folder begins with <c>incomplete.json</c> and ends with its manifest. A failure deletes the unfinished folder, and
/// keeps the others, which are a shorter chain. If the process is killed, the unfinished folder stays. The next
/// download knows it by the same <c>incomplete.json</c>, and replaces it. No other existing file is ever changed.
/// </para>
/// </summary>
/// <param name="sink">The place.</param>
/// <param name="download">The backup or increment that is being copied; null for a new backup.</param>
internal sealed class FolderWriter(IRaftBackupSink sink, string? download)
{
    private const int MaxManifestBytes = 1 << 20;

    // The files that were written into the current folder.
    private readonly HashSet<string> _written = [];

    /// <summary>The current folder; null before the first file.</summary>
    public string? Folder { get; private set; }

    /// <summary>How many folders were begun.</summary>
    public int Count { get; private set; }

    public bool IsComplete => _written.Contains(BackupManifest.Complete);

    /// <summary>Stores a file.</summary>
    /// <exception cref="IOException">It does not belong to the backup, or its folder is another one's.</exception>
    public async Task WriteAsync(string backup, string file, Stream content, CancellationToken stopping)
    {
        if (backup != Folder)
        {
            var isExpected = download is null
                ? Folder is null
                : IncrementName.BaseOf(backup) == IncrementName.BaseOf(download) && (Folder is null || IsComplete);
            Folder = isExpected
                ? backup
                : throw new IOException($"The silo has sent {file} of another backup, '{backup}'.");
            _written.Clear();
            Count++;
            if (download is not null && file == BackupManifest.Incomplete)
            {
                var begun = await ReadAsync(content, stopping);
                await DeleteRemainsAsync(backup, begun, stopping);
                content = new MemoryStream(begun);
            }

            await RequireNewAsync(backup, file, stopping);
        }
        else if (await sink.HasAsync(backup, file, stopping))
        {
            throw Exists(backup);
        }

        // A write that fails may still have stored its file. But the first file claims the name, and if that fails, the
        // file may be that of another command.
        if (_written.Count > 0)
        {
            _written.Add(file);
        }

        await sink.WriteAsync(backup, file, content, stopping);
        _written.Add(file);
    }

    /// <summary>Deletes a file if this command has written it into the current folder.</summary>
    public Task DeleteAsync(string backup, string file, CancellationToken stopping) =>
        backup == Folder && _written.Remove(file) ? sink.DeleteAsync(backup, file, stopping) : Task.CompletedTask;

    /// <summary>Deletes all that this command has written into the current folder.</summary>
    public async Task AbandonAsync()
    {
        // Another download has completed the folder meanwhile, and its manifest now relies on these files.
        if (
            Folder is not null
            && !IsComplete
            && await sink.HasAsync(Folder, BackupManifest.Complete, CancellationToken.None)
        )
        {
            return;
        }

        // What is left never counts as a backup, and is recognized as the remains of one.
        var order = _written
            .ToArray()
            .OrderBy(static file => (file != BackupManifest.Complete, file == BackupManifest.Incomplete));
        foreach (var file in order)
        {
            await sink.DeleteAsync(Folder!, file, CancellationToken.None);
        }
    }

    private static async Task<byte[]> ReadAsync(Stream content, CancellationToken stopping)
    {
        var bytes = new MemoryStream();
        var buffer = new byte[4096];
        while (bytes.Length <= MaxManifestBytes && await content.ReadAsync(buffer, stopping) is > 0 and var read)
        {
            bytes.Write(buffer, 0, read);
        }

        return bytes.ToArray();
    }

    private async Task DeleteRemainsAsync(string backup, byte[] begun, CancellationToken stopping)
    {
        byte[]? found;
        await using (var stream = await sink.OpenReadAsync(backup, BackupManifest.Incomplete, stopping))
        {
            found = stream is null ? null : await ReadAsync(stream, stopping);
        }

        // A file that was cut off was the folder's first one, and names no parts.
        if (
            found is not null
            && begun.AsSpan().StartsWith(found)
            && await sink.DescribeAsync(backup, stopping) is { Problem: not null } remains
        )
        {
            if (found.Length == begun.Length)
            {
                await sink.DeleteIncompleteAsync(remains, stopping);
            }
            else
            {
                await sink.DeleteAsync(backup, BackupManifest.Incomplete, stopping);
            }
        }
    }

    private async Task RequireNewAsync(string backup, string file, CancellationToken stopping)
    {
        // An object store has no folders, so it is asked for the files that show a backup.
        string[] signs = [BackupManifest.Complete, BackupManifest.Incomplete, file];
        var folder = BackupPlace.FolderOf(sink, BackupNames.Require(backup));
        if (
            sink is RaftBackupDirectory
                ? Directory.Exists(folder) && Directory.EnumerateFileSystemEntries(folder).Any()
                : await signs
                    .Distinct()
                    .ToAsyncEnumerable()
                    .AnyAsync(async (one, token) => await sink.HasAsync(backup, one, token), stopping)
        )
        {
            throw Exists(backup);
        }
    }

    private IOException Exists(string backup) =>
        new($"{BackupPlace.FolderOf(sink, backup)} exists already. Choose another name or directory.");
}
