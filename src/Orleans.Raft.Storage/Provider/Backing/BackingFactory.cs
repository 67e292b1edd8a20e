using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Makes a group's state machine as the provider's options say.</summary>
internal static class BackingFactory
{
    /// <summary>Creates the state machine, with a backing storage if the options name one.</summary>
    public static IStoredStateMachine CreateMachine(
        IServiceProvider services,
        string name,
        RaftGrainStorageOptions options,
        GroupOrigin origin
    )
    {
        var serviceId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        var signal = services.GetRequiredService<OutboxSignal>();
        if (options.BackingStorageName is not { } backing)
        {
            return new SplitMachine(origin, StateMachineFactory.Create(origin, serviceId, signal));
        }

        var logger = services.GetSummarizedLog<BackedStateMachine>();
        var metrics = services.GetRequiredService<BackingMetrics>();
        var time = SiloTime.Of(services);
        var rows = new BackingRows(
            backing,
            services.GetRequiredKeyedService<IGrainStorage>(backing),
            services.GetRequiredService<BackingStorageStartGate>(),
            metrics,
            time,
            logger
        );
        var others = new GroupPayloadSource(
            serviceId,
            name,
            origin,
            services.GetRequiredService<IFeatureHost>().Groups
        );
        return new BackedStateMachine(
            origin,
            rows,
            metrics,
            others,
            time,
            logger,
            keepsPayloads: BackingRegistration.IsInMemory(services, backing),
            options.MaxBackedStateSize ?? int.MaxValue,
            signal,
            serviceId
        );
    }
}
