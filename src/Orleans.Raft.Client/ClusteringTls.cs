using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Secures the clustering port with the files of <see cref="RaftTlsOptions"/>, unless code has set its TLS.</summary>
internal sealed class ClusteringTls(TlsFiles files) : IPostConfigureOptions<RaftClusteringOptions>
{
    /// <summary>Adds it, once.</summary>
    public static void AddTo(IServiceCollection services) =>
        services
            .AddTlsFiles()
            .TryAddEnumerable(
                ServiceDescriptor.Singleton<IPostConfigureOptions<RaftClusteringOptions>, ClusteringTls>()
            );

    /// <inheritdoc/>
    public void PostConfigure(string? name, RaftClusteringOptions options)
    {
        if (files.Rights.HasNames && (options.ServerTls is not null || options.ClientTls is not null))
        {
            throw new OrleansConfigurationException(
                $"{TlsFiles.Section}:SiloNames would not apply to the clustering port, because code sets "
                    + "RaftClusteringOptions.ServerTls or ClientTls. Remove those."
            );
        }

        if (files.Current is not null)
        {
            options.ServerTls ??= files.Server;
            options.ClientTls ??= files.Client;
        }
    }
}
