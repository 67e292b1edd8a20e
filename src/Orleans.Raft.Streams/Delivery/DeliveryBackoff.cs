using Orleans.Runtime.Providers;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The pauses between attempts to deliver an event or to look up subscribers: 0.1 s, doubling up to about 6 s. Orleans'
/// own are 1 to 30 s, and the whole queue waits through those of a lookup.
/// </summary>
internal sealed class DeliveryBackoff : IMessageDeliveryBackoffProvider
{
    private static readonly Backoff Pauses = Backoff.Doubling(TimeSpan.FromMilliseconds(100), times: 6);

    /// <inheritdoc/>
    public TimeSpan Next(int attempt) => Pauses.After(attempt) * (0.75 + (Platform.Current.Random.NextDouble() / 2));
}
