using System.Text.Json;

namespace Orleans.Raft.Admin;

internal enum JobState
{
    Running,
    Succeeded,
    Failed,
    Cancelled,

    /// <summary>It has ended, and its last change may or may not have happened.</summary>
    Unknown,
}

/// <summary>A job as the HTTP API shows it.</summary>
/// <param name="Id">Unique in the cluster.</param>
/// <param name="Kind">The operation, for programs.</param>
/// <param name="Title">The operation and its object, for people.</param>
/// <param name="Silo">The silo that runs it.</param>
/// <param name="StartedBy">The caller.</param>
/// <param name="Started">When it started.</param>
internal sealed record JobView(
    string Id,
    string Kind,
    string Title,
    string Silo,
    string StartedBy,
    DateTimeOffset Started
)
{
    public JobState State { get; init; }

    public DateTimeOffset? Ended { get; init; }

    public long Done { get; init; }

    /// <summary>0 while the amount of work is not known.</summary>
    public long Total { get; init; }

    /// <summary>About how long the current step will still take; null if that is not known.</summary>
    public long? SecondsLeft { get; init; }

    /// <summary>What the job is waiting for, what it has achieved, or why it has failed.</summary>
    public string Message { get; init; } = "";

    /// <summary>Details whose form depends on the kind.</summary>
    public JsonElement? Result { get; init; }
}

/// <summary>An operation that outlasts its request. Its work reports through this class.</summary>
internal sealed class Job(JobView view, TimeProvider time, CancellationTokenSource cancellation)
    : IProgress<RaftBackupProgress>
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    // Only the job's own work writes it.
    private volatile JobView _view = view;

    private object? _state;

    public JobView View => _view;

    /// <summary>Cancelled by a caller, by the job's timeout, or when the silo stops.</summary>
    public CancellationToken Token { get; } = cancellation.Token;

    public bool IsCancelledByCaller { get; private set; }

    /// <summary>What remains of the job if it is cancelled.</summary>
    public string Aftermath { get; set; } = "Changes that it had already requested continue.";

    /// <summary>The files that the job exchanges with its caller; null for most jobs.</summary>
    public BackupTransfer? Transfer { get; set; }

    /// <summary>
    /// Shows the message. The progress never goes back: while a step is repeated or has no total, it stays where it is.
    /// </summary>
    public void Report(RaftBackupProgress value)
    {
        var shown = _view with { Message = value.Message, SecondsLeft = (long?)value.TimeLeft?.TotalSeconds };
        if (
            shown.Total == 0
            || (value.Total > 0 && (Int128)value.Done * shown.Total >= (Int128)shown.Done * value.Total)
        )
        {
            shown = shown with { Done = value.Done, Total = value.Total };
        }

        _view = shown;
    }

    public void Report(long done, long total, string message) => Report(new(done, total, message));

    public void SetResult(object result) =>
        _view = _view with { Result = JsonSerializer.SerializeToElement(result, AdminJson.Options) };

    /// <summary>Keeps a result that shows a state. It is not in the view, which needs only the right to view.</summary>
    public void KeepState(object state) => Volatile.Write(ref _state, state);

    /// <summary>Hands that result out once, so that ended jobs do not hold states in memory.</summary>
    public object? TakeState() => Interlocked.Exchange(ref _state, null);

    /// <summary>Waits until nothing is left to do, and reports the progress meanwhile.</summary>
    /// <param name="countLeft">Returns how many steps are left, and what they are waiting for.</param>
    public async Task WaitAsync(Func<Task<(int Left, string Message)>> countLeft)
    {
        using var timer = new PeriodicTimer(PollInterval, time);
        do
        {
            try
            {
                var (left, message) = await countLeft().WaitAsync(Token);
                var total = Math.Max(_view.Total, left);
                Report(total - left, total, message);
                if (left == 0)
                {
                    return;
                }
            }
            catch (RaftUnavailableException exception)
            {
                _view = _view with { Message = exception.Message };
            }
        } while (await timer.WaitForNextTickAsync(Token));
    }

    /// <summary>Sets the message with which the job ends.</summary>
    public void Conclude(string message) => _view = _view with { Message = message };

    public void End(JobState state, string? message) =>
        _view = _view with
        {
            State = state,
            Ended = time.GetUtcNow(),
            Message = message ?? _view.Message,
            SecondsLeft = null,
        };

    /// <summary>Asks the job to stop, which it does shortly afterwards.</summary>
    public JobView Cancel()
    {
        IsCancelledByCaller = true;
        cancellation.CancelAsync().Ignore();
        return _view;
    }
}
