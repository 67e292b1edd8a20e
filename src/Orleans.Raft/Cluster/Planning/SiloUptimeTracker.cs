using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Times how long silos have been down and up, from one round of requests to the next, by the observer's monotonic
/// clock. Every silo keeps its own timers, so a new leader of the control group does not start from zero unless its
/// process is new. Time counts against a silo only between two rounds that both had a majority: a partition, or a pause
/// of the observer, is no evidence of a death (docs/safety/history.md#autopilot).
/// </summary>
internal sealed class SiloUptimeTracker
{
    // Rounds are seconds apart. A longer gap is a pause of this process, in which the silo may have run.
    private static readonly TimeSpan LongestGap = TimeSpan.FromSeconds(15);

    private Dictionary<string, TimeSpan> _lastDown = new(StringComparer.Ordinal);
    private Observations _last = Observations.None;
    private TimeSpan? _lastMajority;
    private Catalog? _lastCatalog;

    /// <summary>Takes a round, and returns it with the times.</summary>
    /// <param name="catalog">The catalog.</param>
    /// <param name="occupied">The silos that have replicas.</param>
    /// <param name="round">What was found.</param>
    /// <param name="now">When the round began.</param>
    /// <param name="rest">How long the observer meant to rest since the last round (<see cref="SurveyThrottle"/>).</param>
    public Observations Add(
        Catalog catalog,
        IReadOnlySet<string> occupied,
        Observations round,
        TimeSpan now,
        TimeSpan rest = default
    )
    {
        var hasMajority = round.HasMajority(catalog, occupied);
        var counted = hasMajority && now - _lastMajority is { } gap && gap <= LongestGap ? gap : TimeSpan.Zero;

        // A silo that was declared dead has not run during a rest either, unless the catalog shows its start.
        var rested = hasMajority && now - _lastMajority is { } span && span <= LongestGap + rest ? span : TimeSpan.Zero;
        var timed = new Dictionary<string, SiloObservation>(StringComparer.Ordinal);
        var lastDown = new Dictionary<string, TimeSpan>(StringComparer.Ordinal);
        foreach (var (silo, found) in round.Silos)
        {
            var before = rest > TimeSpan.Zero && HasStarted(silo, catalog) ? null : _last.Silos.GetValueOrDefault(silo);
            var isStillDown = found.IsDown && before is { IsDown: true };
            var passed = found.IsGone && before is { IsGone: true } ? rested : counted;

            // A single late answer does not make a silo unsteady.
            if (isStillDown && passed > TimeSpan.Zero)
            {
                lastDown[silo] = now;
            }
            else if (_lastDown.TryGetValue(silo, out var known))
            {
                lastDown[silo] = known;
            }

            var steadyFor = TimeSpan.FromTicks(found.Report?.Facts?.SteadyTicks ?? 0);
            timed[silo] =
                found.Condition is SiloCondition.Running
                    ? found with
                    {
                        UpFor =
                            lastDown.TryGetValue(silo, out var down) && now - down < steadyFor ? now - down : steadyFor,
                    }
                    : found with
                    {
                        DownFor = (before?.DownFor ?? default) + (isStillDown ? passed : default),
                    };
        }

        _last = new(timed);
        _lastDown = lastDown;
        _lastMajority = hasMajority ? now : null;
        _lastCatalog = catalog;
        return _last;
    }

    private bool HasStarted(string silo, Catalog catalog) =>
        (_lastCatalog?.BindingOf(silo), catalog.BindingOf(silo)) is ({ } before, { } now)
        && (before.Store, before.OpenCounter) != (now.Store, now.OpenCounter);
}
