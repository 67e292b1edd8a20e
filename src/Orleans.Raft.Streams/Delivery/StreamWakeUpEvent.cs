using Orleans.Providers.Streams.Common;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Tells the pulling agent that a stream has something from an entry on. It never reaches a subscriber.</summary>
internal sealed class StreamWakeUpEvent(StreamId stream, long number) : IBatchContainer
{
    /// <summary>The place in a notice's token: before the entry's first event, where no subscriber's token can be.</summary>
    public const int Place = -1;

    /// <inheritdoc/>
    public StreamId StreamId => stream;

    /// <inheritdoc/>
    public StreamSequenceToken SequenceToken => new EventSequenceTokenV2(number, Place);

    /// <inheritdoc/>
    public IEnumerable<Tuple<T, StreamSequenceToken>> GetEvents<T>() => [];

    /// <inheritdoc/>
    public bool ImportRequestContext() => false;
}
