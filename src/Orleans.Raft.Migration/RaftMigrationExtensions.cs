using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Configuration.Overrides;
using Orleans.Persistence;
using Orleans.Raft;
using Orleans.Raft.Migration;
using Orleans.Storage;

namespace Orleans.Hosting;

/// <summary>Moves from and to Orleans' Redis, ADO.NET, Azure Blob and Azure Table providers.</summary>
public static class RaftMigrationExtensions
{
    /// <summary>Calls <see cref="RaftGrainStorageOptions.MoveFrom"/> with <see cref="ListStatesAsync"/>.</summary>
    /// <param name="options">The Raft provider's options.</param>
    /// <param name="provider">The name under which the old storage is now registered.</param>
    /// <returns>The declaration, to which rules can be added.</returns>
    public static RaftMove MoveFrom(this RaftGrainStorageOptions options, string provider)
    {
        ArgumentNullException.ThrowIfNull(options);
        var move = options.MoveFrom(provider, (context, token) => context.ListStatesAsync(provider, token));
        move.ListsAll = true;
        return move;
    }

    /// <summary>Calls <see cref="RaftGrainStorageOptions.MoveTo"/> with <see cref="ListStatesAsync"/>.</summary>
    /// <param name="options">The Raft provider's options.</param>
    /// <param name="provider">The name under which the new storage is registered.</param>
    /// <returns>The declaration, to which rules can be added.</returns>
    public static RaftMove MoveTo(this RaftGrainStorageOptions options, string provider)
    {
        ArgumentNullException.ThrowIfNull(options);
        return options.MoveTo(provider, (context, token) => context.ListStatesAsync(provider, token));
    }

    /// <summary>
    /// Lists the states of one of these providers page by page, with the connection in its options. Cleared states are
    /// left out. Call it in a listing of your own if your storage wraps that provider.
    /// </summary>
    /// <param name="context">What a listing gets from the move.</param>
    /// <param name="provider">The name under which the provider is registered.</param>
    /// <param name="cancellationToken">Ends the listing.</param>
    /// <exception cref="RaftException">The provider is of another kind, or has custom keys or containers.</exception>
    public static IAsyncEnumerable<RaftStateId> ListStatesAsync(
        this RaftMoveContext context,
        string provider,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(context);
        ArgumentException.ThrowIfNullOrEmpty(provider);
        var services = context.Services;
        var owners = new RowOwners(context, cancellationToken);
        var service = services.GetProviderClusterOptions(provider).Value.ServiceId;
        return services.GetRequiredKeyedService<IGrainStorage>(provider) switch
        {
            // This provider ignores cluster options of its own name.
            RedisGrainStorage => RedisListing.ListAsync(
                Get<RedisStorageOptions>(),
                context.ServiceId,
                owners,
                cancellationToken
            ),
            AdoNetGrainStorage storage => new AdoNetListing(
                storage,
                Get<AdoNetGrainStorageOptions>(),
                service,
                provider
            ).ListAsync(owners, cancellationToken),
            AzureBlobGrainStorage => BlobListing.ListAsync(Get<AzureBlobStorageOptions>(), owners, cancellationToken),
            AzureTableGrainStorage => TableListing.ListAsync(
                Get<AzureTableStorageOptions>(),
                service,
                owners,
                cancellationToken
            ),
            var other => throw ProviderConnections.Unsupported($"'{provider}' is a {other.GetType().Name}"),
        };

        TOptions Get<TOptions>() => services.GetRequiredService<IOptionsMonitor<TOptions>>().Get(provider);
    }
}
