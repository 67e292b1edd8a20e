using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Hosting;

/// <summary>How a <see cref="WorkQueue"/> runs its tasks.</summary>
/// <param name="Name">The kind of work, for the status, the metrics and the log.</param>
/// <param name="Interval">The time from one round to the next.</param>
internal sealed record WorkRules(string Name, TimeSpan Interval)
{
    /// <summary>The stage of the silo's lifecycle from which the queue runs.</summary>
    public int Stage { get; init; } = ServiceLifecycleStage.Active;

    /// <summary>How many tasks may step or rest at a time.</summary>
    public int Turns { get; init; } = 4;

    /// <summary>Whether a run ends when the silo no longer leads the group.</summary>
    public bool NeedsLeadership { get; init; } = true;

    /// <summary>Whether the work yields to callers, so that its own requests do not count as theirs.</summary>
    public bool Yields { get; init; }

    /// <summary>A run that has lasted for so long no longer rests.</summary>
    public TimeSpan UrgentAfter { get; init; } = TimeSpan.MaxValue;

    /// <summary>The pauses after which a failed step is repeated. Without them, the next round repeats it.</summary>
    public Backoff? Retries { get; init; }

    /// <summary>How a failure is logged that usually passes, such as an election. Any other is an error.</summary>
    public LogLevel PostponedLevel { get; init; } = LogLevel.Information;
}
