using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>How calls ended. Each call is counted in one place.</summary>
internal sealed class Tally
{
    public Histogram Done { get; init; } = new();

    /// <summary>Calls that were rejected with <see cref="RaftBusyException"/>.</summary>
    public Histogram Busy { get; init; } = new();

    /// <summary>Calls that failed for another reason.</summary>
    public long Failed { get; set; }

    /// <summary>Calls that may or may not have been applied.</summary>
    public long Unknown { get; set; }

    /// <summary>Writes that lost against another caller's write of the same state. That is not a fault.</summary>
    public long Conflicts { get; set; }

    /// <summary>Arrivals of an open loop that were left out, because too many calls were pending.</summary>
    public long Unsent { get; set; }

    /// <summary>The milliseconds of the longest call, however it ended.</summary>
    public double Longest { get; set; }

    public string? FirstError { get; set; }

    public void Add(double milliseconds, Exception? error)
    {
        Longest = Math.Max(Longest, milliseconds);
        switch (error)
        {
            case null:
                Done.Add(milliseconds);
                return;
            case InconsistentStateException:
                Conflicts++;
                return;
            case RaftBusyException:
                Busy.Add(milliseconds);
                break;
            case OutcomeUnknownException or TimeoutException or OperationCanceledException:
                Unknown++;
                break;
            default:
                Failed++;
                break;
        }

        FirstError ??= $"{error.GetType().Name}: {error.Message}";
    }

    public void Add(Tally other)
    {
        Done.Add(other.Done);
        Busy.Add(other.Busy);
        Failed += other.Failed;
        Unknown += other.Unknown;
        Conflicts += other.Conflicts;
        Unsent += other.Unsent;
        Longest = Math.Max(Longest, other.Longest);
        FirstError ??= other.FirstError;
    }
}
