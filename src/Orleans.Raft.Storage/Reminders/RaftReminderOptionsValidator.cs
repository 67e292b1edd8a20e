using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>Refuses options that could not work, when the silo starts.</summary>
internal sealed partial class RaftReminderOptionsValidator(
    IOptions<RaftReminderOptions> reminders,
    IOptions<RaftOptions> raft,
    IOptions<SiloMessagingOptions> messaging,
    ILogger<RaftReminderTable> logger
) : IConfigurationValidator
{
    /// <summary>
    /// Upper bound for a page of reminders, or for the longest grain id and reminder name, plus the headers of all
    /// layers.
    /// </summary>
    private const int LargestMessage = 2 * RangeReading.PageBytes;

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        var options = reminders.Value;
        Check(nameof(options.Groups), options.Groups, 1, 4096);
        Check(nameof(options.ReplicationFactor), options.ReplicationFactor, 1, 9);
        Check(
            nameof(options.RequestTimeout),
            options.RequestTimeout ?? TimeSpan.FromSeconds(1),
            TimeSpan.FromSeconds(1),
            TimeSpan.FromMinutes(5)
        );
        Check(nameof(options.RefreshTimeout), options.RefreshTimeout, TimeSpan.Zero, TimeSpan.FromMinutes(5));
        if (raft.Value.LaneWindowBytes < LargestMessage)
        {
            throw new OrleansConfigurationException(
                $"{nameof(RaftOptions)}.{nameof(RaftOptions.LaneWindowBytes)} is {raft.Value.LaneWindowBytes}; with "
                    + $"reminders in Raft groups it must be {LargestMessage} or more."
            );
        }

        var (budget, response) = (options.RequestTimeout ?? raft.Value.RequestTimeout, messaging.Value.ResponseTimeout);
        if (budget >= response)
        {
            LogLongBudget(logger, budget, response);
        }
    }

    private static void Check<T>(string option, T value, T least, T most)
        where T : IComparable<T>
    {
        if (value.CompareTo(least) < 0 || value.CompareTo(most) > 0)
        {
            throw new OrleansConfigurationException(
                $"{nameof(RaftReminderOptions)}: {option} is {value}; it must be {least} to {most}."
            );
        }
    }

    [LoggerMessage(
        EventId = 1,
        Level = LogLevel.Warning,
        Message = "RaftReminderOptions: RequestTimeout is {RequestTimeout}, and grain calls are given up after "
            + "SiloMessagingOptions.ResponseTimeout = {ResponseTimeout}: grains will not hear how the registration of "
            + "their reminders ended"
    )]
    private static partial void LogLongBudget(ILogger logger, TimeSpan requestTimeout, TimeSpan responseTimeout);
}
