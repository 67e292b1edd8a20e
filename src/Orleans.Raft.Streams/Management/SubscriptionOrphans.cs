using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Rows;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Streams;

/// <summary>The explicit subscriptions of a provider's streams. Only a Raft grain storage can list them.</summary>
internal sealed class SubscriptionOrphans(IServiceProvider services, string provider) : IOrphanSource
{
    /// <inheritdoc/>
    public OrphanKind Kind => OrphanKind.Subscriptions;

    /// <inheritdoc/>
    public IAsyncEnumerable<GrainItem> ReadAsync(CancellationToken cancellationToken)
    {
        var name = services.GetKeyedService<IGrainStorage>(provider) is null
            ? ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME
            : provider;
        if (
            services.GetKeyedService<IStateList>(name) is not { } storage
            || ClusterMetadataStore.Of(services)?.Known.MoveOf(name) is { IsWhole: false }
        )
        {
            return AsyncEnumerable.Empty<GrainItem>();
        }

        var pubSub = OrleansStreaming.PubSubOf(services, provider);
        return storage
            .ReadAllAsync(cancellationToken)
            .SelectMany(OrleansStreaming.SubscriptionsOf)
            .Where(one => one.Stream.ProviderName == provider)
            .Select(one => new GrainItem(one.Consumer, async token =>
            {
                await pubSub.UnregisterConsumer(one.SubscriptionId, one.Stream, token);
                return true;
            }));
    }
}
