using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;
using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.WireProtocol;
using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Chooses the serializer for writing a provider's states, and finds the serializer for reading each state. The writer
/// follows from the options and, for the silo's serializer, from whether the provider already had states when that was
/// chosen. The reader follows from the serializer id stored with the state.
/// </summary>
internal sealed partial class StateSerializers : IRecordSerializers, ISerializersById
{
    private readonly string _provider;
    private readonly SiloSerializers _available;
    private readonly ILogger _logger;
    private readonly FamilyMetadata _metadata;
    private readonly StateWrappers _wrappers;
    private readonly StateSerializer _own;
    private readonly StateSerializer? _silo;
    private readonly Lazy<StateSerializer[]> _registered;

    // By group: which serializer wrote payloads without a serializer id. Read once.
    private readonly ConcurrentDictionary<RaftGroupId, StateSerializer> _unmarked = new();
    private readonly ConcurrentDictionary<RaftGroupId, bool> _recording = new();
    private volatile StateSerializer? _writer;

    public StateSerializers(
        string provider,
        ConfiguredSerializers configured,
        GroupRouter router,
        SiloSerializers available,
        StateWrappers wrappers,
        TimeProvider time,
        ILogger logger
    )
    {
        _provider = provider;
        _available = available;
        _logger = logger;
        _metadata = new FamilyMetadata(router);
        _wrappers = wrappers;
        Conversions = new(configured.Conversions ?? []);
        _own = new StateSerializer(configured.Own)
        {
            Conversions = Conversions,
            Binary = configured.IsDefault ? available.Binary : null,
        };
        _silo = configured.Silo is { } silo ? new StateSerializer(silo) { Conversions = Conversions } : null;
        _writer = _silo is null ? _own : null;
        _registered = new Lazy<StateSerializer[]>(FindRegistered);
        Gate = new(
            "This silo has not yet compared its state classes with those that wrote the states of "
                + $"'{provider}', so nothing was read.",
            time
        );
        WriteGate = new(
            $"This silo has not yet recorded how it stores the states of '{provider}', so nothing was written.",
            time
        );
    }

    /// <summary>Must be passed before a state is given to the application.</summary>
    public ReleaseGate Gate { get; }

    /// <summary>Must be passed before a state is written whose class the release shows.</summary>
    public ReleaseGate WriteGate { get; }

    public StateConversions Conversions { get; }

    /// <summary>
    /// The serializer that writes; null until <see cref="ChooseAsync"/> has read the provider's groups.
    /// </summary>
    public StateSerializer? Writer => _writer;

    /// <summary>
    /// The serializer that writes, or the one that is chosen unless the provider has states of another.
    /// </summary>
    public StateSerializer LikelyWriter => _writer ?? _silo!;

    /// <summary>The serializer that writes.</summary>
    /// <exception cref="RaftException">The groups could not be read, or they name an unregistered
    /// serializer.</exception>
    public ValueTask<StateSerializer> ChooseAsync(CancellationToken cancellationToken) =>
        _writer is { } writer
            ? ValueTask.FromResult(writer)
            : new ValueTask<StateSerializer>(AskAsync(cancellationToken));

    /// <summary>The serializer that would write now. Unlike <see cref="ChooseAsync"/>, it decides nothing.</summary>
    public async ValueTask<StateSerializer> PredictAsync(
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) =>
        _writer
        ?? Find(
            (
                await _metadata.PredictAsync(
                    _silo!.SerializerId,
                    payload => SerializerIdOf(_silo, payload),
                    options,
                    cancellationToken
                )
            ).Choice
        )
        ?? _silo;

    /// <summary>
    /// Chooses the writer and serializes a state with it; used for a provider's first write in a silo that has a
    /// silo-wide serializer. The grain may change its state during the wait, so every candidate serializes the state
    /// beforehand.
    /// </summary>
    public async Task<(StateSerializer Writer, BinaryData Payload)> ChooseAndSerializeAsync<T>(
        Func<StateSerializer, BinaryData> serialize,
        CancellationToken cancellationToken
    )
    {
        var drafts = _registered.Value.ToDictionary(
            serializer => serializer,
            serializer => Draft(serializer.For<T>(), serialize)
        );
        var writer = await ChooseAsync(cancellationToken);
        var (payload, failure) = drafts[writer];
        failure?.Throw();
        return (writer.For<T>(), payload!);
    }

    /// <summary>
    /// The serializer id for an unmarked payload, from a user-made backup or an earlier release. Normally the writer's
    /// serializer id; but a payload that parses completely as an object of Orleans' binary serializer gets the binary
    /// serializer id, since it predates a change of the writer.
    /// </summary>
    public SerializerId SerializerIdOf(StateSerializer writer, ReadOnlyMemory<byte> payload)
    {
        if (writer.SerializerId == SerializerId.Binary)
        {
            return writer.SerializerId;
        }

        try
        {
            using var session = _available.Binary.SessionPool.GetSession();
            var reader = Reader.Create(payload, session);
            var field = reader.ReadFieldHeader();
            reader.ConsumeUnknownField(field);
            return field is { FieldIdDelta: 0, WireType: WireType.TagDelimited } && reader.Position == payload.Length
                ? SerializerId.Binary
                : writer.SerializerId;
        }
        catch (Exception)
        {
            // Orleans' reader fails on the payload, so the binary serializer did not write it.
            return writer.SerializerId;
        }
    }

    /// <inheritdoc/>
    public T? Read<T>(RaftStateRecord record)
    {
        var serializer = Of(record.SerializerId);
        var payload = new BinaryData(record.Payload);
        return WrapperOf(record.GrainId.Type, record.StateName) is { } wrapper
            ? wrapper.Read<T>(serializer, payload, record.GrainId, record.StateName)
            : serializer.Deserialize<T>(payload);
    }

    /// <inheritdoc/>
    public T? ReadStored<T>(RaftStateRecord record)
    {
        WrapperOf(record.GrainId.Type, record.StateName)
            ?.RequireReadableAs(typeof(T), record.GrainId, record.StateName);
        return Of(record.SerializerId).Deserialize<T>(new BinaryData(record.Payload));
    }

    /// <inheritdoc cref="StateWrappers.Find"/>
    public StateWrapper? WrapperOf(GrainType type, string stateName) => _wrappers.Find(_provider, type, stateName);

    /// <inheritdoc cref="StateWrappers.FindClass"/>
    public StoredClass? StoredClassOf(RaftStateId id) => _wrappers.FindClass(_provider, id.GrainId.Type, id.StateName);

    /// <inheritdoc/>
    public IGrainStorageSerializer SerializerOf(uint serializerId) => Of(new SerializerId(serializerId));

    /// <summary>The serializer that wrote a state.</summary>
    /// <exception cref="RaftException">It is not registered in this silo.</exception>
    public StateSerializer Of(SerializerId serializerId) =>
        Find(serializerId)
        ?? throw new RaftException(
            $"Raft grain storage '{_provider}': states were written by {serializerId}, which this silo does "
                + "not have. Register "
                + $"it with the silo's services as {nameof(IGrainStorageSerializer)}, under any key; a class that was "
                + $"renamed gets its former full name as [Alias]. Registered are "
                + $"{string.Join(", ", _registered.Value.Select(Describe))}."
        );

    /// <summary>The ids of all serializers that this silo has.</summary>
    public IEnumerable<SerializerId> RegisteredIds => _registered.Value.Select(static one => one.SerializerId);

    /// <summary>The serializer that wrote a state; null if it is not registered.</summary>
    public StateSerializer? Find(SerializerId serializerId)
    {
        if (serializerId == _own.SerializerId)
        {
            return _own;
        }

        return serializerId == _silo?.SerializerId ? _silo : FindOther(serializerId);
    }

    // Apart from Find, which would otherwise allocate a closure for each state that is read.
    private StateSerializer? FindOther(SerializerId serializerId)
    {
        if (Array.Find(_registered.Value, serializer => serializer.SerializerId == serializerId) is { } registered)
        {
            return registered;
        }

        var first = Array.Find(_registered.Value, serializer => serializerId.IsVersionOf(serializer.SerializerId));
        return first?.In(serializerId.VersionOf(first.SerializerId));
    }

    /// <summary>The serializer that wrote a state that has no serializer id, as earlier releases left them.</summary>
    public async ValueTask<StateSerializer> OfUnmarkedAsync(
        StateLocation location,
        ReadOnlyMemory<byte> payload,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        if (_unmarked.TryGetValue(location.Group.Id, out var known))
        {
            return known;
        }

        // Without a metadata row the options decide, as they did when the state was written. SerializerIdOf covers
        // options that were changed from the binary serializer together with the upgrade.
        return await _metadata.FindUnmarkedAsync(location, options, cancellationToken) is { } recorded
            ? _unmarked[location.Group.Id] = Of(recorded)
            : Of(SerializerIdOf(_silo ?? _own, payload));
    }

    /// <summary>
    /// Called after a serializer has read an unmarked state: records that serializer for the group, so that the option
    /// may be changed later. The read does not wait for the metadata row, since the group may have no majority.
    /// </summary>
    public void Confirm(StateSerializer serializer, StateLocation location)
    {
        if (!_unmarked.ContainsKey(location.Group.Id) && _recording.TryAdd(location.Group.Id, true))
        {
            _ = RecordAsync(serializer, location);
        }
    }

    private async Task RecordAsync(StateSerializer serializer, StateLocation location)
    {
        try
        {
            await _metadata.RecordUnmarkedAsync(location, serializer.SerializerId);
            _unmarked[location.Group.Id] = serializer;
        }
        catch (Exception exception)
        {
            // The group has no majority, or the silo is stopping. The next read of an unmarked state tries again.
            LogNotNoted(exception, location.Group.Id);
            _recording.TryRemove(location.Group.Id, out _);
        }
    }

    private async Task<StateSerializer> AskAsync(CancellationToken cancellationToken)
    {
        var writer = Of(
            await _metadata.ChooseAsync(
                _silo!.SerializerId,
                payload => SerializerIdOf(_silo, payload),
                cancellationToken
            )
        );
        if (Interlocked.Exchange(ref _writer, writer) is null && writer != _silo)
        {
            LogStays(_provider, SerializerId.NameOf(writer.Serializer), SerializerId.NameOf(_silo.Serializer));
        }

        return writer;
    }

    private StateSerializer[] FindRegistered()
    {
        StateSerializer[] first = _silo is null ? [_own] : [_own, _silo];
        var others = _available
            .FindAll()
            .Select(serializer => new StateSerializer(serializer) { Conversions = Conversions });
        var all = first
            .Concat(others)
            .DistinctBy(serializer => (serializer.SerializerId, SerializerId.NameOf(serializer.Serializer)))
            .ToArray();
        return all.GroupBy(serializer => serializer.SerializerId).FirstOrDefault(same => same.Count() > 1) is { } twins
            ? throw new RaftException(
                $"Raft grain storage '{_provider}': the serializers "
                    + $"{string.Join(" and ", twins.Select(Describe))} have the "
                    + "same id. Give the newer one an [Alias]."
            )
            : all;
    }

    private static string Describe(StateSerializer serializer) =>
        $"{SerializerId.NameOf(serializer.Serializer)} ({serializer.SerializerId.Value:x5})";

    private static (BinaryData? Payload, ExceptionDispatchInfo? Failure) Draft(
        StateSerializer serializer,
        Func<StateSerializer, BinaryData> serialize
    )
    {
        try
        {
            return (serialize(serializer), null);
        }
        catch (Exception exception)
        {
            // Counts only if this serializer turns out to be the one that writes.
            return (null, ExceptionDispatchInfo.Capture(exception));
        }
    }

    [LoggerMessage(
        EventId = 4,
        Level = LogLevel.Warning,
        Message = "Raft grain storage '{Name}' had states before the silo's serializer {Silo} was chosen and "
            + "continues to write with {Writer}. To write with another one, set "
            + "RaftGrainStorageOptions.GrainStorageSerializer; what is stored stays readable"
    )]
    private partial void LogStays(string name, string writer, string silo);

    [LoggerMessage(
        EventId = 5,
        Level = LogLevel.Information,
        Message = "{Group}: which serializer wrote its unmarked states could not be recorded; tried again with the next one "
            + "that is read"
    )]
    private partial void LogNotNoted(Exception exception, RaftGroupId group);
}

/// <summary>The serializers that a provider's options name.</summary>
/// <param name="Own">The provider's own.</param>
/// <param name="IsDefault">Whether the provider has made that one for itself, since it was given none.</param>
/// <param name="Silo">The one that was chosen for all grain storages of the silo, if the provider was given
/// none.</param>
/// <param name="Conversions">The conversions of state classes.</param>
internal sealed record ConfiguredSerializers(
    IGrainStorageSerializer Own,
    bool IsDefault,
    IGrainStorageSerializer? Silo,
    IReadOnlyList<StateConversion>? Conversions = null
);
