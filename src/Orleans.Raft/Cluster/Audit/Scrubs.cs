using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Runs a silo's scrubs: once in each <c>AuditInterval</c>, and when a damaged silo asks for one before it gives up its
/// own copies. That silo is waiting, so its scrub is faster, and replaces one that began too early for it.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="log">Its log.</param>
/// <param name="pacer">Limits the reading.</param>
/// <param name="stopping">Ends it.</param>
internal sealed class Scrubs(RaftSiloSettings settings, ILogStore log, Pacer pacer, CancellationToken stopping)
{
    private const int Hurry = 8;

    private readonly Lock _gate = new();
    private readonly TimeSpan _openedAt = settings.Clock.Now;
    private TimeSpan? _beganAt;
    private TimeSpan? _cleanAt;

    /// <summary>Completes when no scrub has files open.</summary>
    public Task Running { get; private set; } = Task.CompletedTask;

    /// <summary>What a scrub has found; null if nothing.</summary>
    public string? Damage { get; private set; }

    /// <summary>Begins a scrub if one is due.</summary>
    public void BeginIfDue()
    {
        var placement = settings.Placement();
        lock (_gate)
        {
            var due = _beganAt + placement.AuditInterval ?? _openedAt + AuditRules.FirstDelay(placement.AuditInterval);
            if (Running.IsCompleted && placement.Mode is not AutopilotMode.Off && settings.Clock.Now >= due)
            {
                Begin_Locked(speed: 1);
            }
        }
    }

    /// <summary>Begins a scrub if a request asks for one, and adds the last clean scrub to the report.</summary>
    public void Complete(PeerRequest request, SiloFacts facts)
    {
        lock (_gate)
        {
            var now = settings.Clock.Now;
            var within = TimeSpan.FromTicks(request.ScrubWithinTicks);
            var isCovered = now - (Running.IsCompleted ? _cleanAt : _beganAt) < within;
            if (within > TimeSpan.Zero && !isCovered && Damage is null && settings.Files is not null)
            {
                Begin_Locked(Hurry);
            }

            if (Damage is null && now - _cleanAt is { } age)
            {
                facts.ScrubbedTicks = age.Ticks;
            }
        }
    }

    private void Begin_Locked(int speed)
    {
        var earlier = Running;
        var began = settings.Clock.Now;
        _beganAt = began;
        Running = Task.Run(async () =>
        {
            await earlier;
            await ScrubAsync(began, speed);
        });
    }

    private async Task ScrubAsync(TimeSpan began, int speed)
    {
        try
        {
            var damage = await settings.Files!.ScrubAsync(log, WaitAsync);
            lock (_gate)
            {
                Damage = Damage ?? damage;
                _cleanAt = began;
            }
        }
        catch (OperationCanceledException)
        {
            // The silo stops, or a later scrub takes over.
        }
        catch (Exception exception)
        {
            RoundLoop.LogFailed(settings.Logger, settings.Silo, "checking the files of the data directory", exception);
        }

        Task WaitAsync(long bytes)
        {
            lock (_gate)
            {
                return _beganAt == began
                    ? pacer.ReadAsync(bytes / speed, isUrgent: speed == Hurry, stopping)
                    : throw new OperationCanceledException();
            }
        }
    }
}
