using Azure.Storage.Blobs;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft;

namespace Orleans.Hosting;

/// <summary>Sends a silo's backups to Azure Blob Storage.</summary>
public static class RaftAzureBackupHostingExtensions
{
    /// <summary>
    /// Keeps the cluster's backups in a container, with a client of your own. Call it on every silo. To let the silo
    /// make the client, set the configuration section <c>Orleans:Raft:Backup:Azure</c> instead. The silo starts even if
    /// the store cannot be reached.
    /// </summary>
    /// <param name="builder">The silo.</param>
    /// <param name="container">The client of a container that exists.</param>
    /// <param name="prefix">
    /// The folder of the backups, such as <c>shop/backups</c>. By default, the container's root.
    /// </param>
    /// <exception cref="ArgumentException">The container's name or the prefix is invalid.</exception>
    public static ISiloBuilder UseRaftAzureBackups(
        this ISiloBuilder builder,
        BlobContainerClient container,
        string? prefix = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton<IRaftBackupSink>(new RaftAzureBackupSink(container, prefix));
        return builder;
    }
}
