using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Hosting;

/// <summary>Connects grain storages and stream providers, which don't know each other.</summary>
internal static class RaftOutboxRegistration
{
    /// <summary>Lets grains have outboxes.</summary>
    public static void AddOutboxes(this IServiceCollection services)
    {
        services.TryAddSingleton<OutboxSignal>();
        services.TryAddSingleton<IAttributeToFactoryMapper<RaftOutboxAttribute>, GrainOutboxMapper>();
    }

    /// <summary>Lets outboxes and change feeds publish to a stream provider.</summary>
    public static void AddOutboxTarget(this IServiceCollection services, string name)
    {
        services.AddOutboxes();
        services.AddKeyedSingleton<IRelayQueues>(name, (provider, _) =>
            new Queues(provider.GetRequiredKeyedService<StreamQueues>(name))
        );
        services.AddKeyedSingleton<IEventQueues>(name, (provider, _) =>
            provider.GetRequiredKeyedService<IRelayQueues>(name)
        );
        if (!services.Any(static service => service.ServiceType == typeof(OutboxRelay)))
        {
            services.AddSummarizedLog<OutboxRelay>(["Name", "Lane"]);
            services.AddSingleton<OutboxRelay>();
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider =>
                provider.GetRequiredService<OutboxRelay>()
            );
        }
    }

    private sealed class Queues(StreamQueues queues) : IRelayQueues
    {
        public void RequireFit(StreamId stream, int bytes) => queues.RequireFit(stream, bytes);

        public async ValueTask<int> QueueOfAsync(StreamId stream, CancellationToken cancellationToken) =>
            QueueKeys.QueueOf(stream, (await queues.FindAsync(cancellationToken)).Length);

        public async ValueTask<bool> TryRelayAsync(int queue, byte[] content, CancellationToken cancellationToken) =>
            await (await queues.FindAsync(cancellationToken))[queue]
                .ProposeAsync(QueueCommandKind.Relay, 0, content, cancellationToken);
    }
}
