using Azure.Storage.Blobs;
using Orleans.Raft.Backup.Azure;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft;

/// <summary>Keeps backups in a container of Azure Blob Storage. Listing and verifying them needs no silo.</summary>
/// <remarks>
/// A file appears only when it is complete, and is never overwritten. A request that is throttled, breaks off, or makes
/// no progress for 30 seconds is attempted up to five times. Every failure of the store, including a missing container
/// and denied access, is an <see cref="IOException"/>.
/// </remarks>
public sealed class RaftAzureBackupSink : IRaftBackupSink
{
    private readonly ObjectSink _sink;

    /// <summary>Uses a container, without sending a request yet.</summary>
    /// <param name="container">The client of a container that exists.</param>
    /// <param name="prefix">
    /// The folder of the backups, such as <c>shop/backups</c>. By default, the container's root.
    /// </param>
    /// <exception cref="ArgumentException">The container's name or the prefix is invalid.</exception>
    public RaftAzureBackupSink(BlobContainerClient container, string? prefix = null) =>
        _sink = new ObjectSink(new AzureStore(container), prefix);

    /// <inheritdoc/>
    public Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken) =>
        _sink.WriteAsync(backup, file, content, cancellationToken);

    /// <inheritdoc/>
    public Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken) =>
        _sink.OpenReadAsync(backup, file, cancellationToken);

    /// <inheritdoc/>
    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
        _sink.ListAsync(cancellationToken);

    /// <inheritdoc/>
    public Task<IReadOnlyList<RaftBackupFile>?> ListFilesAsync(string prefix, CancellationToken cancellationToken) =>
        _sink.ListFilesAsync(prefix, cancellationToken);

    /// <summary>Deletes a file, and the blocks that interrupted uploads of it have left.</summary>
    public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
        _sink.DeleteAsync(backup, file, cancellationToken);

    /// <summary>The URL of the container with the prefix, and without a shared access signature.</summary>
    public override string ToString() => _sink.ToString();
}
