using Amazon.S3;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft;

namespace Orleans.Hosting;

/// <summary>Sends a silo's backups to Amazon S3, or to a server that is compatible with it.</summary>
public static class RaftS3BackupHostingExtensions
{
    /// <summary>
    /// Keeps the cluster's backups in a bucket, with a client of your own. Call it on every silo. To let the silo make
    /// the client, set the configuration section <c>Orleans:Raft:Backup:S3</c> instead. The silo starts even if the
    /// store cannot be reached.
    /// </summary>
    /// <param name="builder">The silo.</param>
    /// <param name="client">Has the credentials, and the region or endpoint. The silo does not dispose of it.</param>
    /// <param name="bucket">The name of a bucket that exists.</param>
    /// <param name="prefix">
    /// The folder of the backups, such as <c>shop/backups</c>. By default, the bucket's root.
    /// </param>
    /// <exception cref="ArgumentException">The bucket's name or the prefix is invalid.</exception>
    public static ISiloBuilder UseRaftS3Backups(
        this ISiloBuilder builder,
        IAmazonS3 client,
        string bucket,
        string? prefix = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton<IRaftBackupSink>(new RaftS3BackupSink(client, bucket, prefix));
        return builder;
    }
}
