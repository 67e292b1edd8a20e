using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Why a silo must keep its damaged data directory for now.</summary>
/// <param name="Reason">The cause, and what helps.</param>
/// <param name="IsLasting">Waiting for other silos does not help.</param>
internal sealed record RenewalObstacle(string Reason, bool IsLasting = false);

/// <summary>
/// Asks the other silos whether this one may give up its data directory (docs/safety/damage.md#renewal). It uses
/// nothing that is in the directory, so it also works when the stores can't be opened. The silo must already report its
/// damage, or not answer at all: of two damaged silos that ask at the same time, neither can then count on the other.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="members">Knows the other silos.</param>
/// <param name="peers">Asks them.</param>
internal sealed class RenewalCheck(RaftSiloSettings settings, IClusterMembers members, PeerClient peers)
{
    // How long a starting silo waits for the others, which may be starting too.
    private static readonly TimeSpan StartLimit = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private static readonly RenewalObstacle NotOn = new("RaftOptions.Autopilot is not On", IsLasting: true);

    private static readonly RenewalObstacle Scrubbing = new("the other silos are still checking their own files");

    /// <summary>The decision by one round of answers; null if the directory may go.</summary>
    /// <param name="catalog">The newest catalog that the other silos have.</param>
    /// <param name="seen">Their reports.</param>
    /// <param name="silo">The damaged silo.</param>
    /// <param name="scrubbedWithin">If set, only silos count whose last clean scrub began within this time.</param>
    public static RenewalObstacle? Judge(
        Catalog catalog,
        Observations seen,
        string silo,
        TimeSpan? scrubbedWithin = null
    )
    {
        var picture = new ObservedCluster(catalog, seen);
        var own = Array.Find(picture.Silos, one => one.Name == silo);
        var groups = Array.FindAll(picture.Groups, group => group.IsControl || (own is not null && group.IsOn(own)));
        var needing = groups
            .Where(group => !group.IsSafeWithout(silo, static other => other.IsRunning))
            .OrderBy(static group => group.Id, RaftGroupId.Order)
            .ToArray();
        if (needing.Length == 0)
        {
            if (picture.Settings.Mode is not AutopilotMode.On)
            {
                return NotOn;
            }

            return groups.All(group => group.IsSafeWithout(silo, IsScrubbed)) ? null : Scrubbing;
        }

        return new(
            $"without this silo, {MessageText.List(needing.Select(static group => group.Id))} would have no "
                + "majority of working replicas that agree",
            IsLasting: needing.Any(group => group.Replicas.Count(one => one.Silo != own) <= group.Staying.Length / 2)
        );

        bool IsScrubbed(PlannedSilo other) =>
            other.IsRunning
            && (
                scrubbedWithin is null
                || (other.Facts is { HasScrubbedTicks: true } facts && facts.ScrubbedTicks < scrubbedWithin.Value.Ticks)
            );
    }

    /// <summary>
    /// Null if the directory may go. Two rounds must agree on that, because the answers of one round are not of one moment.
    /// </summary>
    /// <param name="known">Further silos to ask.</param>
    /// <param name="usableSince">When the damage was found, if this silo's replicas still run. They may be better than
    /// those of a silo that has not noticed its own damage yet, so the others must scrub their files first.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    public async Task<RenewalObstacle?> FindObstacleAsync(
        string[] known,
        TimeSpan? usableSince,
        CancellationToken cancellationToken
    )
    {
        if (await AskAsync(known, usableSince).WaitAsync(cancellationToken) is { } obstacle)
        {
            return obstacle;
        }

        await Task.Delay(Pause, settings.Time, cancellationToken);
        return await AskAsync(known, usableSince).WaitAsync(cancellationToken);
    }

    /// <summary>
    /// Whether a directory that can't be opened may go. Waits for a while if the other silos are not ready, and logs why.
    /// </summary>
    public async Task<bool> ConfirmAtStartAsync(CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(StartLimit, settings.Time);
        var logged = "";
        while (true)
        {
            var obstacle = await FindObstacleAsync([], usableSince: null, cancellationToken);
            if (obstacle is not null && obstacle.Reason != logged)
            {
                logged = obstacle.Reason;
                DataDirectoryMonitor.LogKept(settings.Logger, settings.Silo, logged);
            }

            if (obstacle is null or { IsLasting: true } || !await deadline.TryPauseAsync(Pause, cancellationToken))
            {
                return obstacle is null;
            }

            await members.RefreshAsync().CompletesWithinAsync(PeerClient.Timeout, settings.Time, cancellationToken);
        }
    }

    private async Task<RenewalObstacle?> AskAsync(string[] known, TimeSpan? usableSince)
    {
        if (settings.Placement().Mode is not (null or AutopilotMode.On))
        {
            return NotOn;
        }

        var others = Others(members.Known.Concat(settings.InitialSilos).Concat(settings.Voters).Concat(known));
        var answers = await Task.WhenAll(
            others.Select(other => peers.AskAsync(other, new PeerRequest { Catalog = -1 }))
        );
        var catalog = answers
            .Select(static answer => answer?.Catalog)
            .Where(static answer => answer is { IsComplete: true, Catalog.IsEmpty: false })
            .Select(static answer => MetaCodec.ReadCatalog(answer!.Catalog.Memory))
            .MaxBy(static catalog => catalog.Version);
        if (catalog is null)
        {
            return others.Length == 0
                ? new("the cluster has no other silo", IsLasting: true)
                : new("no other silo answers that has reached a majority of the cluster");
        }

        if (FeatureLevels.WhyTooNew(catalog.FeatureLevel) is { } tooNew)
        {
            return new(tooNew, IsLasting: true);
        }

        // A directory of another cluster may have that cluster's last copy.
        return settings.Files!.ReadStoreId() is { } store && store != catalog.BindingOf(settings.Silo)?.Store
            ? new($"its store {store:N} is not the one that the cluster knows for this silo", IsLasting: true)
            : await AskForReportsAsync(catalog, settings.Clock.Now - usableSince);
    }

    private async Task<RenewalObstacle?> AskForReportsAsync(Catalog catalog, TimeSpan? scrubbedWithin)
    {
        var asked = Others(CatalogGroups.Occupied(catalog));
        var request = new PeerRequest
        {
            Report = "",
            IsBrief = true,
            ScrubWithinTicks = scrubbedWithin?.Ticks ?? 0,
        };
        var reports = await Task.WhenAll(asked.Select(other => peers.AskAsync(other, request.Clone())));
        var seen = asked
            .Zip(reports)
            .ToDictionary(
                static one => one.First,
                static one => new SiloObservation(one.Second?.Report, IsGone: false),
                StringComparer.Ordinal
            );
        return Judge(catalog, new Observations(seen), settings.Silo, scrubbedWithin);
    }

    private string[] Others(IEnumerable<string> silos) =>
        [
            .. silos
                .Where(other => !other.Equals(settings.Silo, StringComparison.OrdinalIgnoreCase))
                .Distinct(StringComparer.Ordinal),
        ];
}
