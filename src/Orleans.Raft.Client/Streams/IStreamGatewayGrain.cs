using Orleans.Concurrency;

namespace Orleans.Raft;

/// <summary>Publishes for a client, which knows neither the queues nor their leaders.</summary>
[Alias("Orleans.Raft.IStreamGatewayGrain")]
internal interface IStreamGatewayGrain : IGrainWithStringKey
{
    /// <summary>Adds an <see cref="EventPayload"/> to a stream of the provider whose name is the grain's key.</summary>
    [Alias("Publish")]
    Task PublishAsync(StreamId stream, [Immutable] byte[] payload);
}
