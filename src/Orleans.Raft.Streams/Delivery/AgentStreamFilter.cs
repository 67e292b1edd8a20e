using System.Runtime.CompilerServices;
using Orleans.Streams.Filtering;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// Stands between a pulling agent and the application's stream filter. Orleans delivers a batch for which the filter
/// throws, although nothing says that the subscriber may see it. This class remembers such a batch, so that each
/// <see cref="DeliveryAttempt"/> asks the filter again, and fails while it throws. Runs on the agent's scheduler.
/// </summary>
/// <param name="own">The application's filter.</param>
internal sealed class AgentStreamFilter(IStreamFilter own) : IStreamFilter
{
    private readonly ConditionalWeakTable<StreamBatch, StrongBox<string?>> _undecided = [];

    // The agent reads a batch's events right before it asks about them, and does not say whose they are.
    private StreamBatch? _asked;

    /// <summary>Takes a batch that a cursor gives the agent.</summary>
    public void Follow(StreamBatch batch) => batch.OnRead = () => _asked = batch;

    /// <inheritdoc/>
    public bool ShouldDeliver(StreamId streamId, object item, string? filterData)
    {
        try
        {
            return own.ShouldDeliver(streamId, item, filterData);
        }
        catch (Exception) when (_asked is not null)
        {
            // The delivery reports the error.
            _undecided.AddOrUpdate(_asked, new(filterData));
            return true;
        }
    }

    /// <summary>Whether the first events of a batch that the agent delivers are for its subscriber.</summary>
    /// <exception cref="RaftException">The filter throws.</exception>
    public bool Admits(StreamBatch batch, StreamBatch first)
    {
        // From now on, a subscriber on this silo may read it on another thread.
        batch.OnRead = null;
        try
        {
            return !_undecided.TryGetValue(batch, out var data)
                || first.GetEvents<object>().Any(one => own.ShouldDeliver(batch.StreamId, one.Item1, data.Value));
        }
        catch (Exception exception)
        {
            throw new RaftException($"The stream filter {own.GetType().Name} has thrown.", exception);
        }
    }
}
