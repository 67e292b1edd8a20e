using System.Globalization;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// The time during which this silo may begin grain calls. Each read that shows that the silo was not declared dead
/// extends the lease, counted from before the read began. So if the silo is declared dead later, other silos see it as
/// <c>Dead</c> only after the lease is over.
/// <para>
/// A lease that has lapsed says nothing about the silo: an election or a pause is enough. So callers are held until the
/// next answer. They fail only when a read fails that began <c>maxHold</c> after the first of them had arrived. The reads
/// measure that time, and no timer, so that a pause of the process during a hold fails no call.
/// </para>
/// </summary>
internal sealed partial class SiloLease
{
    /// <summary>The most callers that are held at once.</summary>
    public const int MaxHeld = 100_000;

    // Longer than an election with the default timeout.
    private static readonly TimeSpan LongSilence = TimeSpan.FromSeconds(3);

    // Orleans queues a suspicion for each failed probe, 100 at most, and processes each with a read of the table.
    private static readonly TimeSpan MaxBacklog = TimeSpan.FromSeconds(10);

    private readonly TimeSpan _maxHold;
    private readonly TimeProvider _clock;
    private readonly LeaseMetrics _metrics;
    private readonly ILogger _logger;
    private readonly Lock _lock = new();
    private long _end = long.MinValue;
    private long _asked = long.MinValue;
    private long? _answered;
    private long _suspectsFrom = long.MinValue;
    private string _over = "";
    private string _failure = "";
    private long _refused;

    // From the first held caller until the lease is valid again. Its result is false once the callers have waited in vain.
    private TaskCompletionSource<bool>? _hold;
    private long _heldSince;
    private int _held;

    /// <summary>Creates a lease that has not begun.</summary>
    /// <param name="length">Its length.</param>
    /// <param name="maxHold">How long callers wait for a renewal.</param>
    /// <param name="clock">Runs on while the machine is suspended.</param>
    /// <param name="metrics">Count refused calls.</param>
    /// <param name="logger">For the reason why calls are refused.</param>
    public SiloLease(
        TimeSpan length,
        TimeSpan maxHold,
        TimeProvider clock,
        LeaseMetrics metrics,
        ILogger<SiloLease> logger
    )
    {
        Length = length;
        _maxHold = maxHold;
        _clock = clock;
        _metrics = metrics;
        _logger = logger;
        metrics.Observe(() => Left.TotalSeconds);
    }

    /// <summary>Length of the lease.</summary>
    public TimeSpan Length { get; }

    /// <summary>Whether a grain call may begin now.</summary>
    public bool IsValid => _clock.GetTimestamp() < Volatile.Read(ref _end);

    /// <summary>Whether it has ended for good.</summary>
    public bool IsOver => Volatile.Read(ref _over).Length > 0;

    /// <summary>
    /// Whether this silo may vote to evict others. Suspicions from a time without a majority are outdated when the
    /// majority returns, and would evict the voters that have just come back. So after 3 s or more without an answer,
    /// the silo abstains for another half of that time, 10 s at most.
    /// </summary>
    public bool MaySuspect
    {
        get
        {
            lock (_lock)
            {
                return _over.Length == 0
                    && _answered is { } answered
                    && _clock.GetElapsedTime(answered) < LongSilence
                    && Now() >= _suspectsFrom;
            }
        }
    }

    /// <summary>Time left; 0 when calls are held or refused.</summary>
    public TimeSpan Left
    {
        get
        {
            var now = _clock.GetTimestamp();
            var end = Volatile.Read(ref _end);
            return end > now ? _clock.GetElapsedTime(now, end) : TimeSpan.Zero;
        }
    }

    /// <summary>Why calls are refused, or would be if the lease were over.</summary>
    public string Reason
    {
        get
        {
            lock (_lock)
            {
                if (_over.Length > 0)
                {
                    return $"{_over} It serves no grain calls any more, and ends.";
                }

                if (_asked == long.MinValue)
                {
                    return "The membership table has not confirmed yet that this silo is a member.";
                }

                return string.Create(
                    CultureInfo.InvariantCulture,
                    $"The membership table has not confirmed for {_clock.GetElapsedTime(_asked).TotalSeconds:0.0} s that this silo was not declared dead; its lease is {Length.TotalSeconds:0.###} s. It serves again when the table answers, for which Raft clustering needs a majority of the voters. Last answer: {(_failure.Length > 0 ? _failure : "none since")}"
                );
            }
        }
    }

    /// <summary>A timestamp to take before a question is asked.</summary>
    public long Now() => _clock.GetTimestamp();

    /// <summary>The time that has passed since a timestamp of <see cref="Now"/>.</summary>
    public TimeSpan Since(long timestamp) => _clock.GetElapsedTime(timestamp);

    /// <summary>
    /// Extends the lease: a read that began at <paramref name="asked"/> shows that the silo was not declared dead.
    /// </summary>
    public void Confirm(long asked)
    {
        long refused;
        lock (_lock)
        {
            if (_over.Length > 0 || asked <= _asked)
            {
                return;
            }

            var now = Now();
            if (_answered is { } answered && _clock.GetElapsedTime(answered, now) >= LongSilence)
            {
                var backlog = Math.Min((now - answered) / 2, ToTimestamps(MaxBacklog));
                _suspectsFrom = Math.Max(_suspectsFrom, now + backlog);
            }

            _asked = asked;
            _answered = now;
            _failure = "";
            Volatile.Write(ref _end, asked + ToTimestamps(Length));
            if (!IsValid)
            {
                EndLongHold_Locked(asked);
                return;
            }

            _hold?.TrySetResult(true);
            _hold = null;
            refused = Interlocked.Exchange(ref _refused, 0);
        }

        if (refused > 0)
        {
            LogServes(refused);
        }
    }

    /// <summary>Records why a read that began at <paramref name="asked"/> has brought no confirmation.</summary>
    public void RecordFailure(long asked, string failure)
    {
        lock (_lock)
        {
            _failure = failure;
            EndLongHold_Locked(asked);
        }
    }

    /// <summary>Ends the lease at once and for good.</summary>
    public void End(string reason)
    {
        lock (_lock)
        {
            if (_over.Length == 0)
            {
                Volatile.Write(ref _end, long.MinValue);
                Volatile.Write(ref _over, reason);
                _hold?.TrySetResult(false);
            }
        }
    }

    /// <summary>
    /// Waits until the lease is valid. False if it has ended, if it was not renewed in time, or if too many callers wait.
    /// </summary>
    public Task<bool> TryHoldAsync()
    {
        lock (_lock)
        {
            if (IsValid || IsOver)
            {
                return Task.FromResult(!IsOver);
            }

            if (_hold is null)
            {
                _hold = new(TaskCreationOptions.RunContinuationsAsynchronously);
                _heldSince = Now();
                _held = 0;
            }

            if (_held == MaxHeld)
            {
                return Task.FromResult(false);
            }

            _held++;
            return _hold.Task;
        }
    }

    /// <summary>Waits until the lease is valid.</summary>
    /// <exception cref="RaftUnavailableException"><see cref="TryHoldAsync"/> has failed.</exception>
    public async Task HoldAsync()
    {
        if (!await TryHoldAsync().ConfigureAwait(false))
        {
            throw Refuse();
        }
    }

    private void EndLongHold_Locked(long asked)
    {
        if (_hold is not null && _clock.GetElapsedTime(_heldSince, asked) >= _maxHold)
        {
            _hold.TrySetResult(false);
        }
    }

    // Logs the first refusal since the silo last served.
    private RaftUnavailableException Refuse()
    {
        var reason = Reason;
        _metrics.Refused();
        if (Interlocked.Increment(ref _refused) == 1)
        {
            LogRefuses(reason);
        }

        return new RaftUnavailableException($"The call was refused before it began. {reason}");
    }

    private long ToTimestamps(TimeSpan time) => (long)(time.TotalSeconds * _clock.TimestampFrequency);

    [LoggerMessage(EventId = 1, Level = LogLevel.Warning, Message = "Grain calls are refused. {Reason}")]
    private partial void LogRefuses(string reason);

    [LoggerMessage(
        EventId = 2,
        Level = LogLevel.Information,
        Message = "Grain calls are served again; {Refused} were refused"
    )]
    private partial void LogServes(long refused);
}
