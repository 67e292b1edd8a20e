using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft.Storage.Provider;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>An activation's outbox for one state. It turns events into bytes, which the provider finds when it writes.</summary>
internal sealed class GrainOutbox(ProviderOutbox provider, StagedEvents staged, Serializer serializer)
    : IRaftOutbox,
        IGrainMigrationParticipant
{
    /// <inheritdoc/>
    public int Count => staged.Events.Count;

    private string MigrationKey => $"raft-outbox.{provider.Name}/{staged.StateName}";

    /// <inheritdoc/>
    public void Add<T>(IAsyncStream<T> stream, T item)
    {
        ArgumentNullException.ThrowIfNull(stream);
        if (!staged.HasState)
        {
            throw new InvalidOperationException(
                $"This grain has not loaded a state '{staged.StateName}' from the storage '{provider.Name}', so no write "
                    + "would store the event. Give [RaftOutbox] the same names as [PersistentState], and add events no "
                    + "earlier than in OnActivateAsync."
            );
        }

        var payload = EventPayload.Encode(serializer, [item], RequestContext.Entries.ToDictionary());
        provider.QueuesOf(stream.ProviderName).RequireFit(stream.StreamId, payload.Length);
        var encoded = new PendingEvent(IsChange: false, stream.StreamId, payload).Encode();
        var added = new StagedEvent(stream.ProviderName, stream.StreamId, encoded);
        if (staged.Size + added.Size > provider.Options.MaxStateSize)
        {
            throw new RaftException(
                $"The event was not added: with the {Count} others for state '{staged.StateName}' it has "
                    + $"{staged.Size + added.Size} bytes, and one write of provider '{provider.Name}' takes up to "
                    + $"{nameof(RaftGrainStorageOptions.MaxStateSize)} = {provider.Options.MaxStateSize}. Write the state first, "
                    + "or call ReadStateAsync to discard the events and the changes that are not stored."
            );
        }

        staged.Add(added);
    }

    /// <inheritdoc/>
    public void Discard() => staged.Discard();

    /// <inheritdoc/>
    public void OnDehydrate(IDehydrationContext dehydrationContext) =>
        dehydrationContext.TryAddValue(MigrationKey, staged.Encode());

    /// <inheritdoc/>
    public void OnRehydrate(IRehydrationContext rehydrationContext)
    {
        // Two parameters may name one state.
        if (!staged.HasState)
        {
            staged.OnMigrated(rehydrationContext.TryGetValue<byte[]>(MigrationKey, out var encoded) ? encoded : null);
        }
    }
}

/// <summary>Creates the argument for a parameter with <see cref="RaftOutboxAttribute"/>.</summary>
internal sealed class GrainOutboxMapper : IAttributeToFactoryMapper<RaftOutboxAttribute>
{
    /// <inheritdoc/>
    public Factory<IGrainContext, object> GetFactory(ParameterInfo parameter, RaftOutboxAttribute metadata) =>
        parameter.ParameterType == typeof(IRaftOutbox)
            ? context => Create(context, metadata)
            : throw new ArgumentException(
                $"The parameter '{parameter.Name}' of {parameter.Member.DeclaringType} has [RaftOutbox], so its type must be "
                    + $"{nameof(IRaftOutbox)}.",
                nameof(parameter)
            );

    private static GrainOutbox Create(IGrainContext context, RaftOutboxAttribute names)
    {
        var services = context.ActivationServices;
        var storage = string.IsNullOrWhiteSpace(names.StorageName)
            ? services.GetService<IGrainStorage>()
            : services.GetKeyedService<IGrainStorage>(names.StorageName);
        if (storage is not RaftGrainStorage { Outbox: var provider })
        {
            throw new OrleansConfigurationException(
                $"The grain type {context.GrainId.Type} has an outbox for the state '{names.StateName}' in the storage "
                    + $"'{names.StorageName ?? "Default"}', which is {(storage is null ? "not registered" : $"a {storage.GetType().Name}")}. "
                    + "Events can commit only with a state in a storage that AddRaftGrainStorage has added."
            );
        }

        var staged = provider.Attach(context, names.StateName);
        var outbox = new GrainOutbox(provider, staged, services.GetRequiredService<Serializer>());
        context.ObservableLifecycle.AddMigrationParticipant(outbox);
        return outbox;
    }
}
