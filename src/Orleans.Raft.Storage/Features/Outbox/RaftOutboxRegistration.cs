using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;
using Orleans.Serialization;

namespace Orleans.Hosting;

/// <summary>Connects grain storages and stream providers, which don't know each other.</summary>
internal static class RaftOutboxRegistration
{
    /// <summary>Lets grains have outboxes.</summary>
    public static void AddOutboxes(this IServiceCollection services, string name)
    {
        services.AddKeyedTransient<IOutboxOptions>(name, (silo, _) => new ProviderParts(silo, name).Options);
        services.AddOutboxes();
    }

    /// <summary>Creates what finds the events that go with a provider's operations.</summary>
    public static ProviderOutbox CreateOutbox(ProviderParts parts) =>
        new(
            parts.Name,
            parts.Options,
            parts.Shared<PerProvider<IEventQueues>>(),
            parts.Shared<Deferred<IGrainContextAccessor>>(),
            parts.Shared<Deferred<Serializer>>(),
            parts.Time
        );

    private static void AddOutboxes(this IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(OutboxSignal)))
        {
            return;
        }

        services.AddSharedParts();
        services.AddSingleton<OutboxSignal>();
        services.AddSingleton<OutboxCallFilter>();
        services.TryAddSingleton<IAttributeToFactoryMapper<RaftOutboxAttribute>, GrainOutboxMapper>();
        var former = services.LastOrDefault(static service =>
            service.ServiceType == typeof(IAttributeToFactoryMapper<PersistentStateAttribute>)
            && !service.IsKeyedService
        );
        services.AddSingleton<IAttributeToFactoryMapper<PersistentStateAttribute>>(provider => new OutboxStates(
            (IAttributeToFactoryMapper<PersistentStateAttribute>)(
                former?.ImplementationInstance
                ?? former?.ImplementationFactory?.Invoke(provider)
                ?? ActivatorUtilities.CreateInstance(
                    provider,
                    former?.ImplementationType ?? typeof(PersistentStateAttributeMapper)
                )
            )
        ));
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
            services.RelyOnOrleans("The outbox", OwnStateField.FindDifferences, OwnStateField.Loss);
            services.AddSingleton<IIncomingGrainCallFilter>(static one => one.GetRequiredService<OutboxCallFilter>());
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider =>
                provider.GetRequiredService<OutboxRelay>()
            );
        }
    }

    private sealed class Queues(StreamQueues queues, bool usesReserve = false) : IRelayQueues
    {
        public IRelayQueues WithReserve => new Queues(queues, usesReserve: true);

        public void RequireFit(StreamId stream, int bytes) => queues.RequireFit(stream, bytes);

        public void RequireFittingKey(StreamId stream) => queues.RequireFittingKey(stream);

        public async ValueTask<int> QueueOfAsync(StreamId stream, CancellationToken cancellationToken) =>
            QueueKeys.QueueOf(stream, (await queues.FindAsync(cancellationToken)).Length);

        public async ValueTask<bool> TryRelayAsync(int queue, byte[] content, CancellationToken cancellationToken) =>
            await (await queues.FindAsync(cancellationToken))[queue]
                .AddAsync(QueueCommandKind.Relay, content, usesReserve, cancellationToken);
    }
}
