using System.Collections.Concurrent;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Keeps track of which replicas of the whole cluster work, for this silo's health check and gauges, and for the planner.
/// <para>
/// A silo's own replicas say little about the cluster: a follower does not know that another follower is dead, and a
/// worker has no replica at all. So each silo asks every holder and every silo with replicas for a brief report, every
/// few seconds and when its health is checked, and compares the answers with the catalog. No leader or majority is
/// involved, so the survey also works during the outages that it is to show. In a large cluster, most silos ask less
/// often (<see cref="SurveyPace"/>).
/// </para>
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="catalog">Says where replicas should be.</param>
/// <param name="groups">The groups that this silo knows.</param>
/// <param name="roster">Knows which silos have replicas.</param>
/// <param name="members">Knows which silos are gone.</param>
/// <param name="peers">Asks the others.</param>
internal sealed class CopySurvey(
    RaftSiloSettings settings,
    CatalogView catalog,
    GroupRegistry groups,
    SiloRoster roster,
    IClusterMembers members,
    PeerClient peers
)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    // A health check waits this long for new answers, and then uses the last ones. Liveness probes often allow a second.
    private static readonly TimeSpan CheckWait = TimeSpan.FromMilliseconds(300);

    // Checks that follow each other within this time share a round.
    private static readonly TimeSpan LeastPause = TimeSpan.FromMilliseconds(100);

    // How long a new group may lack replicas on silos that answer. They read the catalog once per second.
    private static readonly TimeSpan CreationTime = TimeSpan.FromSeconds(4);

    private readonly ConcurrentDictionary<string, PeerAnswer> _answers = new(StringComparer.Ordinal);
    private readonly Lock _gate = new();
    private readonly SiloTimers _timers = new();
    private readonly SurveyPace _pace = new();
    private volatile Observations _seen = Observations.None;
    private Task _round = Task.CompletedTask;
    private TimeSpan? _roundBegan;
    private volatile Rest? _rest;

    // The catalog at the beginning of the last round that has ended.
    private volatile Catalog? _asked;

    // When each group was first asked about, and the groups that were no longer new in the last round that has ended.
    private Dictionary<RaftGroupId, TimeSpan> _firstAsked = [];
    private volatile HashSet<RaftGroupId> _established = [];

    /// <summary>The silos as the last round has found them.</summary>
    public Observations Seen => _seen;

    /// <summary>Surveys until the silo stops.</summary>
    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            Interval,
            settings.Time,
            token => JoinRoundUnlessRestingAsync().WaitAsync(token),
            exception =>
                RoundLoop.LogFailed(settings.Logger, settings.Silo, "asking for the state of replicas", exception),
            stopping
        );

    /// <summary>The findings by the last answers; none before the first round has ended.</summary>
    public CopyFindings Judge() =>
        _rest switch
        {
            null => _asked is not null ? Compare() : CopyFindings.None,

            // Old answers show that a death leaves a lack, but not which groups have a majority after their moves.
            var rest when HasLostSilo(rest) => Compare() with { WithoutMajority = [] },
            var rest => rest.Findings,
        };

    /// <summary>The findings after a new round, or after a short wait for it. A silo that rests uses its last round.</summary>
    public async Task<CopyFindings> JudgeAnewAsync(CancellationToken cancellationToken)
    {
        await JoinRoundUnlessRestingAsync()
            .CompletesWithinAsync(CheckWait, settings.Time, cancellationToken)
            .ConfigureAwait(false);
        return Judge();
    }

    /// <summary>The findings after a whole round, which a silo that does not answer delays by two seconds.</summary>
    public async Task<CopyFindings> JudgeAfterRoundAsync(CancellationToken cancellationToken)
    {
        await JoinRoundAsync().WaitAsync(cancellationToken);
        return Judge();
    }

    /// <summary>
    /// A round's observations, and the newest catalog with the claims and zones that the round has found; null while this
    /// silo has no catalog.
    /// </summary>
    public async Task<(Catalog Catalog, Observations Seen)?> ObserveAsync(CancellationToken cancellationToken)
    {
        await JoinRoundAsync().WaitAsync(cancellationToken);
        return catalog.Current is { } known ? (roster.WithClaims(known, _answers), _seen) : null;
    }

    private CopyFindings Compare() =>
        catalog.Current is { } known
            ? CopyFindings.Of(roster.WithClaims(known, _answers), AnswerOf, _asked, FindUnlisted(known), IsEarly)
            : CopyFindings.None;

    // A replica of the control group that has no leader after a restart may not have applied the entries that created
    // the silo's other replicas.
    private IEnumerable<GroupPlacement> FindUnlisted(Catalog known)
    {
        var counts = known.Families.ToDictionary(static family => family.Name, static family => family.Count);
        return groups
            .All.Select(static group => group.Descriptor)
            .Where(group =>
                group.Id.Index >= counts.GetValueOrDefault(group.Id.Name) && known.PlacementOf(group.Id) is null
            )
            .OrderBy(static group => group.Id, RaftGroupId.Order)
            .Select(static group => new GroupPlacement(
                group.Id,
                0,
                [
                    .. group.Members.Select(static one => new PlacedReplica(
                        one.Replica,
                        one.Silo,
                        default,
                        one.IsLeaving
                    )),
                ],
                []
            ));
    }

    // A silo that has not been asked yet may well run its replica. And silos that answer need a moment to create the
    // replicas of a new group.
    private bool IsEarly(GroupPlacement placement) =>
        placement.Replicas.Any(one => !_answers.ContainsKey(one.Silo) && !members.IsGone(one.Silo))
        || (
            !_established.Contains(placement.Group)
            && placement.Replicas.All(one => AnswerOf(one.Silo).Report is not null)
        );

    private PeerAnswer AnswerOf(string silo) =>
        silo != settings.Silo && members.IsGone(silo)
            ? new PeerAnswer { Failure = "it is dead or has left the cluster" }
            : _answers.GetValueOrDefault(silo) ?? new PeerAnswer { Failure = "it has not answered yet" };

    private Task JoinRoundUnlessRestingAsync() =>
        _rest is { } rest
        && settings.Clock.Now < rest.Began + rest.Length
        && !catalog.IsFollowed
        && !HasLostSilo(rest)
        && SurveyPace.IsUnchanged(rest.Asked, catalog.Current!)
            ? Task.CompletedTask
            : JoinRoundAsync();

    private bool HasLostSilo(Rest rest) => rest.Silos.Any(members.IsGone);

    private Task JoinRoundAsync()
    {
        lock (_gate)
        {
            if (_round.IsCompleted && !(settings.Clock.Now - _roundBegan < LeastPause) && catalog.Current is { } known)
            {
                _roundBegan = settings.Clock.Now;
                _round = Task.Run(() => AskAllAsync(known));
            }

            return _round;
        }
    }

    private async Task AskAllAsync(Catalog known)
    {
        var (began, occupied) = (settings.Clock.Now, roster.Occupied(known));
        var watched = occupied.Union(Holders.Of(known)).ToArray();
        var unlisted = FindUnlisted(known).ToArray();
        var asked = watched
            .Union(unlisted.SelectMany(static placement => placement.Replicas.Select(static one => one.Silo)))
            .Where(silo => silo == settings.Silo || !members.IsGone(silo))
            .ToArray();
        foreach (var former in _answers.Keys.Except(asked))
        {
            _answers.TryRemove(former, out _);
        }

        await Task.WhenAll(
            asked.Select(async silo =>
                _answers[silo] = await peers.AskAsync(silo, new PeerRequest { Report = "", IsBrief = true })
                    ?? new PeerAnswer { Failure = "it runs without Raft" }
            )
        );
        var found = watched.ToDictionary(
            static silo => silo,
            silo => new SiloObservation(_answers.GetValueOrDefault(silo)?.Report, IsGone: !asked.Contains(silo)),
            StringComparer.Ordinal
        );
        _seen = _timers.Add(known, occupied, new Observations(found), began, _rest?.Length ?? default);
        _firstAsked = CatalogGroups
            .All(known)
            .ToDictionary(static group => group, group => _firstAsked.GetValueOrDefault(group, began));

        // Groups that the catalog lacks have run here before, so they are not new.
        _established =
        [
            .. _firstAsked.Where(one => began - one.Value >= CreationTime).Select(static one => one.Key),
            .. unlisted.Select(static placement => placement.Group),
        ];
        _asked = known;
        var rest = SurveyPace.RestAfter(CatalogGroups.Placements(known).Sum(static one => one.Replicas.Length));

        // The time for which a silo is down but not dead can only be counted in close rounds.
        var isTiming = occupied.Any(silo => found[silo] is { IsDown: true, IsGone: false });
        var findings = rest > TimeSpan.Zero && !catalog.IsFollowed && !isTiming ? Compare() : null;
        _rest =
            findings is not null && _pace.MayRest(findings, known, began)
                ? new(began, rest, known, asked, findings)
                : null;
    }

    // The findings are kept, because old answers would not match a catalog in which replicas have moved since.
    private sealed record Rest(TimeSpan Began, TimeSpan Length, Catalog Asked, string[] Silos, CopyFindings Findings);
}
