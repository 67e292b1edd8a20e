namespace Orleans.Raft.Storage.Backup;

/// <summary>Reads a chain from another sink, without waiting for one small file after the other.</summary>
/// <remarks>
/// A restore reads one file name at a time, in all increments from the newest to the oldest. So when a file of an
/// increment is opened, this class fetches the same file of the increments before it into memory. Their names come from
/// a listing, and are only a guess: the reader still asks for each file by the name that a manifest gives, and checks
/// it. A fetched file is handed out once, and a fetch that the reader has passed is cancelled. One file is opened at
/// a time.
/// </remarks>
internal sealed class ReadAheadSink(IRaftBackupSink sink) : IRaftBackupSink
{
    /// <summary>The most files that are being fetched, or wait in memory.</summary>
    public const int MaxFiles = 32;

    /// <summary>A larger file is read when its turn comes. The wait for its first byte matters little.</summary>
    public const int MaxFileBytes = 1 << 20;

    private readonly List<Fetch> _ahead = [];
    private ILookup<string, IncrementName>? _listed;

    public async Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
    {
        var own = _ahead.Find(one => (one.Backup, one.File) == (backup, file));
        var fetched = own is null ? null : await own.Content.WaitAsync(cancellationToken);
        var next = await FindPredecessorsAsync(backup, cancellationToken);
        foreach (var passed in _ahead.FindAll(one => one.File != file || !next.Contains(one.Backup)))
        {
            _ahead.Remove(passed);
            await passed.Stop.CancelAsync();
            passed.Stop.Dispose();
        }

        foreach (var name in next.Except([.. _ahead.Select(static one => one.Backup)]))
        {
            var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            _ahead.Add(new(name, file, FetchAsync(name, file, stop.Token), stop));
        }

        return fetched ?? await sink.OpenReadAsync(backup, file, cancellationToken);
    }

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
        sink.ListAsync(cancellationToken);

    public Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public override string? ToString() => sink.ToString();

    private async Task<string[]> FindPredecessorsAsync(string backup, CancellationToken cancellationToken)
    {
        if (IncrementName.Parse(backup) is not { Number: > 1 } later)
        {
            return [];
        }

        try
        {
            _listed ??= IncrementName.ByBase(await sink.ListAsync(cancellationToken));
        }
        catch (Exception) when (!cancellationToken.IsCancellationRequested)
        {
            // A restore by name needs only the right to read files.
            _listed = IncrementName.ByBase([]);
        }

        var earlier = _listed[later.Base].SkipWhile(one => one.Number >= later.Number);
        return [.. earlier.Take(MaxFiles).Select(static one => one.Text)];
    }

    // Null if the reader has to open the file itself.
    private async Task<MemoryStream?> FetchAsync(string backup, string file, CancellationToken cancellationToken)
    {
        try
        {
            await using var source = await sink.OpenReadAsync(backup, file, cancellationToken);
            if (source is null || (source.CanSeek && source.Length > MaxFileBytes))
            {
                return null;
            }

            var content = new MemoryStream();
            var buffer = new byte[16 << 10];
            while (await source.ReadAsync(buffer, cancellationToken) is > 0 and var read)
            {
                if (content.Length + read > MaxFileBytes)
                {
                    return null;
                }

                content.Write(buffer, 0, read);
            }

            content.Position = 0;
            return content;
        }
        catch (Exception)
        {
            // The file may not be needed. If it is, the reader's own attempt reports the error.
            return null;
        }
    }

    private sealed record Fetch(string Backup, string File, Task<MemoryStream?> Content, CancellationTokenSource Stop);
}
