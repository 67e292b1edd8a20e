using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.EventSourcing;
using Orleans.Raft.Storage.Expiry;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Attaches the features to a provider, at its seams and as wrappers around it.</summary>
internal static class RaftGrainStorageFactory
{
    /// <summary>Creates the grain storage: the provider inside its wrappers.</summary>
    public static IGrainStorage CreateForGrains(IServiceProvider services, string name)
    {
        var parts = new ProviderParts(services, name);
        var provider = Create(parts);
        IGrainStorage storage = MoveHost.Find(services, name) is { } host
            ? new MovingGrainStorage(provider, host.Move)
            : new OutboxStorage(provider, OutboxAttachments.OutboxOf(provider)!, parts.Router);

        // Only a silo has grains.
        if (!parts.Shared<IServiceProviderIsService>().IsService(typeof(Silo)))
        {
            return storage;
        }

        var contexts = parts.Shared<IGrainContextAccessor>();
        var clusterId = parts.Shared<IOptions<ClusterOptions>>().Value.ClusterId;
        storage = new EventSourcedStorage(storage, contexts, parts.Shared<StoredNames>(), clusterId);
        var activations = new CallingActivations(contexts, parts.Shared<LocalActivations>());
        return new GuardedRaftGrainStorage(storage, activations, services.GetSummarizedLog<RaftGrainStorage>());
    }

    /// <summary>Creates the provider.</summary>
    public static RaftGrainStorage Create(ProviderParts parts)
    {
        var services = parts.Silo;
        var options = parts.Options;
        var router = parts.Router;
        var logger = services.GetSummarizedLog<RaftGrainStorage>();
        var meter = services.GetService<IMeterFactory>()?.Create(RaftMetrics.Name);
        var seams = new ProviderSeams(
            new OutboxAttachments(RaftOutboxRegistration.CreateOutbox(parts)),
            new IndexAnnotator(parts.Own<LocalIndexes>(), parts.Serializers),
            new StatePacker(parts.Name, router, parts.Shared<BaseCache>(), meter),
            ExpiryRegistration.Find(parts),
            services.GetService<IWriteInterceptor>(),
            parts.Own<PayloadGuard>()
        )
        {
            Coordinator = UniqueRegistration.Find(parts),
            Leases = options.ReadMode is RaftReadOptions.Local ? null : services.GetService<IGrainLeases>(),
        };
        var activators = parts.Shared<IActivatorProvider>();
        var codec = new StateCodec(parts.Name, options, router, parts.Serializers, activators, seams, logger);
        var inDoubt = new InDoubtWrites(router);
        var proposer = new CommandProposer(router, inDoubt, seams, logger);
        parts.Own<ProviderCheck>().IsCreated = true;
        return new(options, router, codec, proposer, inDoubt, seams, ClusterMetadataStore.Of(services));
    }
}
