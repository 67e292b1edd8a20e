using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;

namespace Orleans.Hosting;

/// <summary>Registers the <see cref="PlacementSource"/>, which a silo's storage and its voter share.</summary>
internal static class PlacementSourceRegistration
{
    /// <summary>Adds it, once.</summary>
    public static void AddPlacementSource(this IServiceCollection services)
    {
        services.TryAddEnumerable(ServiceDescriptor.Transient<IConfigurationValidator, Validator>());
        services.TryAddSingleton(static services => new PlacementSource(
            new PlacementReloader(
                services.GetRequiredService<IOptions<RaftOptions>>().Value,
                services,
                services.GetRequiredService<ILogger<RaftHost>>()
            ).Read
        ));
    }

    // For a voter without Raft storage, whose other RaftOptions are neither used nor checked.
    private sealed class Validator(IOptions<RaftOptions> options) : IConfigurationValidator
    {
        public void ValidateConfiguration() => RaftOptionsValidator.ValidatePlacement(options.Value);
    }
}
