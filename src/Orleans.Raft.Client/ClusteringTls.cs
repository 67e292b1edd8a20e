using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Joins the options of Raft clustering with <see cref="RaftTlsOptions"/>, so that all ports have the same secret.</summary>
internal static class ClusteringTls
{
    /// <summary>Adds it, once.</summary>
    public static void AddTo(IServiceCollection services) =>
        services
            .AddTlsFiles()
            .TryAddSingleton(static provider =>
            {
                var options = provider.GetRequiredService<IOptions<RaftClusteringOptions>>().Value;
                var isCoded = options.ServerTls is not null || options.ClientTls is not null;
                return new ClusteringSecurity(
                    options.Secret,
                    options.AlternateSecret,
                    isCoded,
                    options.Voters.Count > 0
                );
            });

    /// <summary>Gives a process's settings its secrets, and its TLS unless code has set that.</summary>
    public static ClusteringNodeSettings Secured(this ClusteringNodeSettings settings, IServiceProvider services)
    {
        var handshake = services.GetRequiredService<PortHandshake>();
        var keys = handshake.State.Keys;
        return settings with
        {
            Secret = keys.Secrets.ElementAtOrDefault(0)?.Text ?? "",
            AlternateSecret = keys.Secrets.ElementAtOrDefault(1)?.Text ?? "",
            Security = keys.IsClusteringTlsCoded ? null : new(handshake, Platform.Current.Time),
        };
    }
}
