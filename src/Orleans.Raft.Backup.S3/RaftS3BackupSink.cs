using Amazon.S3;
using Orleans.Raft.Backup.S3;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft;

/// <summary>
/// Keeps backups in a bucket of Amazon S3, or of a server that is compatible with it. Listing and verifying them needs
/// no silo.
/// </summary>
/// <remarks>
/// A file appears only when it is complete, and is never overwritten if the server supports conditional writes. A
/// request that is throttled, breaks off, or makes no progress for 30 seconds is attempted up to five times. Every
/// failure of the store, including a missing bucket and denied access, is an <see cref="IOException"/>.
/// </remarks>
public sealed class RaftS3BackupSink : IRaftBackupSink
{
    // With this, a file can have 625 GiB.
    private const int R2PartMiB = 64;

    private readonly ObjectSink _sink;

    /// <summary>Uses a bucket, without sending a request yet.</summary>
    /// <param name="client">Has the credentials, and the region or endpoint. The sink does not dispose of it.</param>
    /// <param name="bucket">The name of a bucket that exists.</param>
    /// <param name="prefix">
    /// The folder of the backups, such as <c>shop/backups</c>. By default, the bucket's root.
    /// </param>
    /// <exception cref="ArgumentException">The bucket's name or the prefix is invalid.</exception>
    public RaftS3BackupSink(IAmazonS3 client, string bucket, string? prefix = null)
        : this(client, bucket, prefix, partMiB: null) { }

    internal RaftS3BackupSink(IAmazonS3 client, string bucket, string? prefix, int? partMiB) =>
        _sink = new ObjectSink(new S3Store(client, bucket), prefix, LimitsOf(client.Config?.ServiceURL, partMiB));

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

    /// <summary>Deletes a file, and the parts that interrupted uploads of it have left.</summary>
    public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
        _sink.DeleteAsync(backup, file, cancellationToken);

    /// <summary>The place, as <c>s3://bucket/prefix</c>.</summary>
    public override string ToString() => _sink.ToString();

    // Cloudflare R2 takes only parts of one size.
    internal static StoreLimits LimitsOf(string? endpoint, int? partMiB)
    {
        var isR2 =
            Uri.TryCreate(endpoint, UriKind.Absolute, out var url)
            && url.Host.EndsWith(".r2.cloudflarestorage.com", StringComparison.OrdinalIgnoreCase);
        return new() { PartBytes = (partMiB ?? (isR2 ? R2PartMiB : null)) << 20 };
    }
}
