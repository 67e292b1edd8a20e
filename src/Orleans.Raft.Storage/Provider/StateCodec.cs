using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Turns a grain's state into a payload, and a record into a state. Failures that no retry fixes are logged as well as
/// thrown, because no caller may be waiting for the write of an event-sourced or transactional state.
/// </summary>
internal sealed partial class StateCodec(
    string name,
    RaftGrainStorageOptions options,
    GroupRouter router,
    StateSerializers serializers,
    IActivatorProvider activators,
    ProviderSeams seams,
    ILogger logger
)
{
    private const int LargeStatePercent = 80;

    /// <summary>The state of a grain that has none stored.</summary>
    public T Create<T>() => activators.GetActivator<T>().Create();

    /// <summary>
    /// Serializes a state before the first await, and returns the bytes with the serializer that wrote them.
    /// </summary>
    /// <exception cref="RaftException">It is too large.</exception>
    public async ValueTask<(SerializerId Serializer, ReadOnlyMemory<byte> Payload)> SerializeAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        CancellationToken cancellationToken
    )
    {
        BinaryData data;
        StateSerializer writer;
        try
        {
            if (state is GrainState<SerializedState> { State: { } bytes })
            {
                writer = serializers.Of(bytes.SerializerId);
                data = bytes.Payload;
            }
            else if (serializers.Writer is { } known)
            {
                writer = known.For<T>();
                data = Checked(id, state.State, writer);
            }
            else
            {
                (writer, data) = await ChooseAndSerializeAsync(id, state.State, cancellationToken);
            }
        }
        catch (CodecNotFoundException exception)
        {
            var explained = MissingCodec.WithRemedy<T>(exception, $"{id}", name);
            LogUnserializable(explained, name, id.GrainId.Type, id.StateName, id.GrainId);
            throw explained;
        }
        catch (Exception exception) when (IsPermanent(exception))
        {
            LogUnserializable(exception, name, id.GrainId.Type, id.StateName, id.GrainId);
            throw;
        }

        return (writer.SerializerId, Limited(data, id));
    }

    /// <summary>The command that writes a serialized state.</summary>
    /// <exception cref="RaftException">The state must not be written.</exception>
    public async ValueTask<GrainCommand> CommandAsync<T>(
        RaftStateId id,
        StateLocation location,
        (SerializerId Serializer, ReadOnlyMemory<byte> Payload) state,
        WritePrecondition expectation,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var (payload, layout) = await seams.Classes.AdmitAsync(
                id,
                typeof(T),
                location,
                state.Serializer,
                state.Payload,
                cancellationToken
            );
            if (payload.Length > state.Payload.Length)
            {
                payload = Limited(new(payload), id);
            }

            return GrainCommand.Write(
                location,
                OperationIds.Next(state.Serializer).WithLayout(layout),
                expectation,
                payload
            );
        }
        catch (Exception exception) when (IsPermanent(exception))
        {
            LogUnserializable(exception, name, id.GrainId.Type, id.StateName, id.GrainId);
            throw;
        }
    }

    /// <summary>The state in a record; a new one if there is no record, or the state was cleared.</summary>
    public async ValueTask<T> DeserializeAsync<T>(
        RaftStateId id,
        StateLocation location,
        GrainRecord? found,
        CancellationToken cancellationToken
    )
    {
        // Even the absence of a state may be wrong, if its kind was renamed.
        await serializers.Gate.PassAsync(cancellationToken);
        try
        {
            return found is { Exists: true } record
                ? await OpenAsync<T>(id, location, record, cancellationToken)
                : Create<T>();
        }
        catch (Exception exception) when (IsPermanent(exception))
        {
            LogUnreadable(exception, name, id.GrainId.Type, id.StateName, id.GrainId);
            router.OnUnreadable(id.GrainId, id.StateName);
            throw;
        }
    }

    private static bool IsPermanent(Exception exception) =>
        exception
            is not (OperationCanceledException or TimeoutException or RaftUnavailableException or RaftBusyException);

    private Task<(StateSerializer, BinaryData)> ChooseAndSerializeAsync<T>(
        RaftStateId id,
        T state,
        CancellationToken cancellationToken
    ) => serializers.ChooseAndSerializeAsync<T>(candidate => Checked(id, state, candidate), cancellationToken);

    private BinaryData Checked<T>(RaftStateId id, T state, StateSerializer writer)
    {
        var payload = writer.Serialize(state);
        seams.Classes.CheckValues(id, state, writer, payload);
        return payload;
    }

    private ReadOnlyMemory<byte> Limited(BinaryData payload, RaftStateId id)
    {
        var bytes = payload.ToMemory();
        var limit = options.MaxStateSize;
        if (bytes.Length > limit)
        {
            LogTooLarge(name, id.GrainId.Type, id.StateName, id.GrainId, bytes.Length, limit);
            throw new RaftException(
                $"State {id} is {bytes.Length} bytes serialized; provider '{name}' takes up to "
                    + $"{nameof(RaftGrainStorageOptions.MaxStateSize)} = {limit}. Nothing was written."
            );
        }

        var percent = 100L * bytes.Length / limit;
        if (percent >= LargeStatePercent)
        {
            LogLarge(name, id.GrainId.Type, id.StateName, id.GrainId, bytes.Length, percent, limit);
        }

        return bytes;
    }

    private async ValueTask<T> OpenAsync<T>(
        RaftStateId id,
        StateLocation location,
        GrainRecord record,
        CancellationToken cancellationToken
    )
    {
        if (record.Open(out var plain) is { } damage)
        {
            throw new RaftException(
                $"State {id} in group {location.Group.Id}, version {record.Version}, "
                    + $"{record.Payload.Length} bytes: {damage}."
            );
        }

        seams.Encoder.OnRead(id, record, plain);
        var serializerId = plain.Serializer;
        var serializer = serializerId.IsNone
            ? await serializers.OfUnmarkedAsync(location, plain.Bytes, options.ReadMode, cancellationToken)
            : serializers.Of(serializerId);
        await seams.Classes.CheckReadAsync(
            id,
            typeof(T),
            new(serializer.SerializerId, record.Operation.Layout, plain.Bytes),
            cancellationToken
        );
        var state = serializer.Deserialize<T>(new BinaryData(plain.Bytes)) ?? Create<T>();
        if (serializerId.IsNone)
        {
            serializers.Confirm(serializer, location);
        }

        return state;
    }

    [LoggerMessage(
        EventId = 6,
        Level = LogLevel.Warning,
        Message = "Raft grain storage '{Name}', grain type {GrainType}: state '{State}' of grain {Grain} is {Bytes} "
            + "bytes, {Percent} % of MaxStateSize = {Limit}. Writes beyond that limit are rejected. Make the state "
            + "smaller, or raise RaftGrainStorageOptions.MaxStateSize."
    )]
    private partial void LogLarge(
        string name,
        GrainType grainType,
        string state,
        GrainId grain,
        int bytes,
        long percent,
        int limit
    );

    [LoggerMessage(
        EventId = 7,
        Level = LogLevel.Error,
        Message = "Raft grain storage '{Name}', grain type {GrainType}: a write of state '{State}' of grain {Grain} "
            + "was rejected, because its {Bytes} bytes exceed MaxStateSize = {Limit}. Make the state smaller, or raise "
            + "RaftGrainStorageOptions.MaxStateSize."
    )]
    private partial void LogTooLarge(
        string name,
        GrainType grainType,
        string state,
        GrainId grain,
        int bytes,
        int limit
    );

    [LoggerMessage(
        EventId = 8,
        Level = LogLevel.Error,
        Message = "Raft grain storage '{Name}', grain type {GrainType}: state '{State}' of grain {Grain} cannot be "
            + "serialized, so it was not written."
    )]
    private partial void LogUnserializable(
        Exception exception,
        string name,
        GrainType grainType,
        string state,
        GrainId grain
    );

    [LoggerMessage(
        EventId = 9,
        Level = LogLevel.Error,
        Message = "Raft grain storage '{Name}', grain type {GrainType}: state '{State}' of grain {Grain} cannot be "
            + "deserialized."
    )]
    private partial void LogUnreadable(
        Exception exception,
        string name,
        GrainType grainType,
        string state,
        GrainId grain
    );
}
