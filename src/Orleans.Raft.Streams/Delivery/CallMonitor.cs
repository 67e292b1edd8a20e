using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Runtime.Messaging;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Tells a subscriber that is slow or rejects an event from one that the call has not reached.</summary>
/// <remarks>
/// Both questions are answered by a <b>probe</b>: a call that changes nothing, and waits for its turn like any other.
/// If a probe is answered while an earlier delivery is not, that delivery was lost. If it is answered right after a
/// delivery has failed, the subscriber is there, and the failure was its own.
/// </remarks>
internal sealed class CallMonitor(IOptions<SiloMessagingOptions> options, GrainPropertiesResolver grains)
{
    // A grain that interleaves answers a probe during a delivery, so only time can tell.
    private const int InterleavedTimeouts = 10;

    private static readonly AsyncLocal<bool> Probing = new();

    /// <summary>Whether the current call is a probe.</summary>
    public static bool IsProbing => Probing.Value;

    /// <summary>Orleans' timeout for other calls.</summary>
    public TimeSpan ResponseTimeout => options.Value.ResponseTimeout;

    /// <summary>The timeout for deliveries: the time after which Orleans gives up a grain that is stuck in a call.</summary>
    public TimeSpan LongestCall =>
        TimeSpan.FromTicks(
            Math.Clamp(
                options.Value.MaxRequestProcessingTime.Ticks,
                ResponseTimeout.Ticks,
                Math.Max(ResponseTimeout.Ticks, TimeSpan.TicksPerDay)
            )
        );

    /// <summary>Returns the probe's error; null if it was answered.</summary>
    public static async Task<Exception?> ProbeAsync(object subscriber, GuidId subscription)
    {
        Probing.Value = true;
        try
        {
            await OrleansStreaming.AskAsync(subscriber, subscription);
            return null;
        }
        catch (Exception exception)
        {
            // A grain's activation may throw anything.
            return exception;
        }
    }

    /// <summary>How long a delivery is awaited before a probe may declare it lost. Doubles with each that was.</summary>
    public TimeSpan WaitBeforeProbe(GrainId subscriber, int lost) =>
        Backoff.Doubling(ResponseTimeout * (Interleaves(subscriber) ? InterleavedTimeouts : 1), times: 8).After(lost);

    /// <summary>Whether an error shows that a silo, a client or a group is unavailable, for the call or for its handler.</summary>
    /// <param name="error">The delivery's error.</param>
    /// <param name="took">How long the delivery took.</param>
    public bool IsOutage(Exception? error, TimeSpan took) =>
        error switch
        {
            null => false,
            SiloUnavailableException
            or OrleansMessageRejectionException
            or ClientNotAvailableException
            or ConnectionFailedException => true,
            RaftUnavailableException or RaftBusyException or OutcomeUnknownException => true,
            TimeoutException or OperationCanceledException when took >= ResponseTimeout => true,
            AggregateException all => all.InnerExceptions.Any(one => IsOutage(one, took)),
            _ => IsOutage(error.InnerException, took),
        };

    private bool Interleaves(GrainId subscriber) =>
        grains.TryGetGrainProperties(subscriber.Type, out var found)
        && (
            found.Properties.ContainsKey(WellKnownGrainTypeProperties.Reentrant)
            || found.Properties.ContainsKey(WellKnownGrainTypeProperties.MayInterleavePredicate)
            || found.Properties.ContainsKey(WellKnownGrainTypeProperties.Unordered)
        );
}
