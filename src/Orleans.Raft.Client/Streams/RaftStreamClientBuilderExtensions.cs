using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Configuration;
using Orleans.Raft;

namespace Orleans.Hosting;

/// <summary>Lets a client use streams that the silos keep in Raft groups.</summary>
public static class RaftStreamClientBuilderExtensions
{
    /// <summary>Adds a stream provider. May be called more than once for a name; the options add up.</summary>
    /// <example>
    /// <code>
    /// clientBuilder.AddRaftStreams("events");
    /// </code>
    /// </example>
    /// <param name="builder">The client.</param>
    /// <param name="name">The name under which the silos have the provider.</param>
    /// <param name="configure">Sets options; may be null.</param>
    public static IClientBuilder AddRaftStreams(
        this IClientBuilder builder,
        string name,
        Action<RaftStreamOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        var services = builder.Services;
        services.AddOptions<RaftStreamOptions>(name).Configure(options => configure?.Invoke(options));
        if (services.Any(one => one.ServiceType == typeof(ClientStreamAdapter) && name.Equals(one.ServiceKey)))
        {
            return builder;
        }

        services.TryAddSingleton<OtherTypeEvents>();
        services.AddTlsFiles();
        services.AddKeyedSingleton(name, (provider, _) => new ClientStreamAdapter(provider, name));
        return builder.AddPersistentStreams(
            name,
            static (provider, key) => provider.GetRequiredKeyedService<ClientStreamAdapter>(key),
            configureStream: null
        );
    }
}
