namespace Orleans.Raft;

/// <summary>
/// A place for backups, such as a bucket of an object store. A backup is a few files under the backup's name. To use a
/// sink for all backups, register it as a singleton service of each silo.
/// </summary>
/// <remarks>
/// Names of backups and files contain only ASCII letters, digits, dots, hyphens and underscores. Methods may be called
/// concurrently.
/// </remarks>
public interface IRaftBackupSink
{
    /// <summary>Stores a new file. Reads the content to its end, and completes once the file is durable.</summary>
    /// <param name="backup">The backup's name.</param>
    /// <param name="file">The file's name.</param>
    /// <param name="content">The bytes. The stream cannot seek, and its length is not known beforehand.</param>
    /// <param name="cancellationToken">Ends the write.</param>
    Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken);

    /// <summary>Opens a file for reading; returns null if it does not exist. The caller disposes the stream.</summary>
    Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken);

    /// <summary>Returns the names under which there are files, in any order.</summary>
    Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Returns the files of all backups whose names begin with a text, in any order. The default returns null, which
    /// means that the sink cannot list files. The silos' regular checks then open every file instead.
    /// </summary>
    Task<IReadOnlyList<RaftBackupFile>?> ListFilesAsync(string prefix, CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<RaftBackupFile>?>(null);

    /// <summary>Deletes a file; does nothing if it does not exist.</summary>
    Task DeleteAsync(string backup, string file, CancellationToken cancellationToken);
}

/// <summary>A file in an <see cref="IRaftBackupSink"/>.</summary>
public sealed record RaftBackupFile
{
    /// <summary>The backup's name.</summary>
    public string Backup { get; init; } = "";

    /// <summary>The file's name.</summary>
    public string Name { get; init; } = "";

    /// <summary>Its length.</summary>
    public long Bytes { get; init; }

    /// <summary>When it was stored; null if the sink does not know.</summary>
    public DateTimeOffset? Written { get; init; }
}
