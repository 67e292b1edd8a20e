using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime.Messaging;
using Orleans.Serialization;
using Orleans.Streams;

namespace Orleans.Raft;

/// <summary>A client's side of a stream provider. It only publishes: silos read the queues and call subscribers.</summary>
internal sealed class ClientStreamAdapter(IServiceProvider services, string name) : IQueueAdapterFactory, IQueueAdapter
{
    private readonly Serializer _serializer = services.GetRequiredService<Serializer>();
    private readonly RaftStreamOptions _options = services
        .GetRequiredService<IOptionsMonitor<RaftStreamOptions>>()
        .Get(name);

    private IStreamGatewayGrain? _gateway;

    /// <inheritdoc/>
    public string Name => name;

    /// <inheritdoc/>
    public bool IsRewindable => true;

    /// <inheritdoc/>
    public StreamProviderDirection Direction => StreamProviderDirection.ReadWrite;

    /// <inheritdoc/>
    public async Task QueueMessageBatchAsync<T>(
        StreamId streamId,
        IEnumerable<T> events,
        StreamSequenceToken? token,
        Dictionary<string, object>? requestContext
    )
    {
        object?[] all = [.. events];
        if (all.Length == 0)
        {
            return;
        }

        var plain = EventPayload.Decode(EventPayload.Encode(_serializer, all, requestContext));
        var payload = (plain with { Events = EventReader.WithDigests(_serializer, plain.Events) }).Encode();
        EventPayload.RequireFit(name, streamId, payload.Length, _options.MaxEventSize);
        _gateway ??= services.GetRequiredService<IGrainFactory>().GetGrain<IStreamGatewayGrain>(name);
        try
        {
            await _gateway.PublishAsync(streamId, payload);
        }
        catch (Exception exception)
            when (exception
                    is TimeoutException
                        or OperationCanceledException
                        or SiloUnavailableException
                        or OrleansMessageRejectionException
                        or ConnectionFailedException
            )
        {
            throw new OutcomeUnknownException(
                $"An event for the stream {streamId} of '{name}' may or may not have been published, because no silo "
                    + $"answered: {exception.Message}",
                exception
            );
        }
    }

    /// <inheritdoc/>
    public Task<IQueueAdapter> CreateAdapter() =>
        _options.MaxEventSize is >= 1 << 10 and <= 64 << 20
            ? Task.FromResult<IQueueAdapter>(this)
            : throw new OrleansConfigurationException(
                $"{nameof(RaftStreamOptions)} of '{name}': {nameof(RaftStreamOptions.MaxEventSize)} is "
                    + $"{_options.MaxEventSize}; it must be {1 << 10} to {64 << 20}."
            );

    /// <inheritdoc/>
    public IQueueAdapterReceiver CreateReceiver(QueueId queueId) => throw OnlySilos();

    /// <inheritdoc/>
    public IQueueAdapterCache GetQueueAdapterCache() => throw OnlySilos();

    /// <inheritdoc/>
    public IStreamQueueMapper GetStreamQueueMapper() => throw OnlySilos();

    /// <inheritdoc/>
    public Task<IStreamFailureHandler> GetDeliveryFailureHandler(QueueId queueId) => throw OnlySilos();

    private NotSupportedException OnlySilos() => new($"Only silos read the queues of '{name}'.");
}
