using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Providers;

namespace Orleans.Hosting;

/// <summary>Registers Raft grain storage with a silo.</summary>
public static class RaftGrainStorageSiloBuilderExtensions
{
    /// <summary>Makes Raft the default grain storage.</summary>
    public static ISiloBuilder AddRaftGrainStorageAsDefault(
        this ISiloBuilder builder,
        Action<RaftGrainStorageOptions> configureOptions
    ) => builder.AddRaftGrainStorage(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, configureOptions);

    /// <summary>Adds Raft grain storage under a name. May be called more than once; the options add up.</summary>
    /// <example>
    /// <code>
    /// siloBuilder.AddRaftGrainStorage("archive", options =&gt; options.Groups = 32);
    ///
    /// public sealed class CartGrain([PersistentState("cart", "archive")] IPersistentState&lt;Cart&gt; cart) : Grain, ICartGrain
    /// {
    ///     public Task Save() =&gt; cart.WriteStateAsync();
    /// }
    /// </code>
    /// </example>
    public static ISiloBuilder AddRaftGrainStorage(
        this ISiloBuilder builder,
        string name,
        Action<RaftGrainStorageOptions> configureOptions
    ) => builder.ConfigureServices(services => services.AddRaftGrainStorage(name, configureOptions));

    /// <summary>Makes Raft the default grain storage.</summary>
    /// <example>
    /// <code>
    /// // Used by Grain&lt;TState&gt;, and by [PersistentState] without a provider's name.
    /// siloBuilder.AddRaftGrainStorageAsDefault();
    /// </code>
    /// </example>
    public static ISiloBuilder AddRaftGrainStorageAsDefault(
        this ISiloBuilder builder,
        Action<OptionsBuilder<RaftGrainStorageOptions>>? configureOptions = null
    ) => builder.AddRaftGrainStorage(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, configureOptions);

    /// <summary>Adds Raft grain storage under a name. May be called more than once; the options add up.</summary>
    /// <example>
    /// <code>
    /// // Used by [PersistentState("cart", "archive")].
    /// siloBuilder.AddRaftGrainStorage("archive");
    /// </code>
    /// </example>
    public static ISiloBuilder AddRaftGrainStorage(
        this ISiloBuilder builder,
        string name,
        Action<OptionsBuilder<RaftGrainStorageOptions>>? configureOptions = null
    ) => builder.ConfigureServices(services => services.AddRaftGrainStorage(name, configureOptions));
}
