using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.Providers;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>Creates the argument for a parameter with <see cref="RaftOutboxAttribute"/>.</summary>
internal sealed partial class GrainOutboxMapper(
    OutboxCallFilter calls,
    Deferred<Serializer> serializer,
    ILogger<GrainOutboxMapper> logger
) : IAttributeToFactoryMapper<RaftOutboxAttribute>
{
    private readonly ConcurrentDictionary<GrainType, bool> _warned = new();

    /// <inheritdoc/>
    public Factory<IGrainContext, object> GetFactory(ParameterInfo parameter, RaftOutboxAttribute metadata)
    {
        if (parameter.ParameterType != typeof(IRaftOutbox))
        {
            throw new ArgumentException(
                $"The parameter '{parameter.Name}' of {parameter.Member.DeclaringType} has [RaftOutbox], so "
                    + "its type must be "
                    + $"{nameof(IRaftOutbox)}.",
                nameof(parameter)
            );
        }

        calls.IsNeeded = true;
        var interleaves = Interleaves(parameter.Member.DeclaringType!);
        var provider = string.IsNullOrWhiteSpace(metadata.StorageName)
            ? ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME
            : metadata.StorageName;
        var kind = DeclaredStates.KindOfWrites(parameter.Member.DeclaringType!, metadata.StateName, provider);
        return context =>
        {
            if (kind is not StateKind.Persistent)
            {
                var services = context.ActivationServices;
                var grain = parameter.Member.DeclaringType!;
                return DeclaredStates.StoredClassOf(grain, metadata.StateName, provider, services) is null
                    ? throw ProviderOutbox.Unsupported(kind, context.GrainId.Type, metadata.StateName)
                    : new HeldOutbox(context, ProviderOf(context, metadata), metadata.StateName, serializer.Value);
            }

            OutboxStates.RequireReachable(parameter.Member.DeclaringType!, metadata.StateName);
            return Create(context, metadata, interleaves);
        };
    }

    // Timers and call chains interleave without an attribute. The outbox notices that when it happens.
    private static bool Interleaves(Type grain) =>
        grain.IsDefined(typeof(ReentrantAttribute), inherit: true)
        || grain.IsDefined(typeof(MayInterleaveAttribute), inherit: true)
        || grain
            .GetInterfaces()
            .SelectMany(static one => one.GetMethods())
            .Any(static method => method.IsDefined(typeof(AlwaysInterleaveAttribute)));

    private static ProviderOutbox ProviderOf(IGrainContext context, RaftOutboxAttribute names)
    {
        var services = context.ActivationServices;
        var storage = string.IsNullOrWhiteSpace(names.StorageName)
            ? services.GetService<IGrainStorage>()
            : services.GetKeyedService<IGrainStorage>(names.StorageName);
        return OutboxAttachments.OutboxOf(storage)
            ?? throw new OrleansConfigurationException(
                $"The grain type {context.GrainId.Type} has an outbox for the state '{names.StateName}' in the storage "
                    + $"'{names.StorageName ?? "Default"}', which is "
                    + $"{(storage is null ? "not registered" : $"a {storage.GetType().Name}")}. "
                    + "Events can commit only with a state in a storage that AddRaftGrainStorage has added, and that "
                    + "declares no move."
            );
    }

    private GrainOutbox Create(IGrainContext context, RaftOutboxAttribute names, bool interleaves)
    {
        var provider = ProviderOf(context, names);
        var staged = provider.Attach(context, names.StateName);
        var state = default(IOutboxState);
        staged.Interleaves = interleaves;
        staged.FindState = () => state ??= OutboxStates.Find(context, provider.Name, names.StateName);
        var outbox = new GrainOutbox(provider, staged, serializer.Value, Warn);
        context.ObservableLifecycle.AddMigrationParticipant(outbox);
        return outbox;

        void Warn()
        {
            if (!_warned.ContainsKey(context.GrainId.Type) && _warned.TryAdd(context.GrainId.Type, true))
            {
                LogInterleaves(context.GrainId.Type);
            }
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "The calls of the grain type {GrainType} interleave, and it uses IRaftOutbox.Add. A read or clear by "
            + "one call can then "
            + "discard the events of another. Pass the events to IRaftOutbox.WriteAsync or ClearAsync instead"
    )]
    private partial void LogInterleaves(GrainType grainType);
}
