using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace Orleans.Raft.Storage.Streams;

/// <inheritdoc cref="IStreamGatewayGrain"/>
[StatelessWorker(1), Reentrant, GrainType("raft-stream-gateway")]
internal sealed class StreamGatewayGrain(IServiceProvider services) : Grain, IStreamGatewayGrain
{
    private StreamQueues? _queues;

    /// <inheritdoc/>
    public Task PublishAsync(StreamId stream, byte[] payload)
    {
        _queues ??= services.GetKeyedService<StreamQueues>(this.GetPrimaryKeyString())
            ?? throw new RaftException(
                $"The silo has no Raft stream provider '{this.GetPrimaryKeyString()}'. Call AddRaftStreams with that "
                    + "name on every silo. Nothing was published."
            );
        var decoded = EventPayload.Decode(payload);
        _queues.Classes?.RecordEvents(decoded.Events);
        return decoded.Count > 0
            ? _queues.PublishAsync(stream, payload, CancellationToken.None)
            : throw new RaftException("The client has sent events in a format that this silo does not know.");
    }
}
