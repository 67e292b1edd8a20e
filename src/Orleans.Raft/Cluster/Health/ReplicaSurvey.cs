using System.Collections.Concurrent;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Keeps track of which replicas of the whole cluster work, for this silo's health check and gauges, and for the planner.
/// <para>
/// A silo's own replicas say little about the cluster: a follower does not know that another follower is dead, and a
/// worker has no replica at all. So each silo asks all silos for a brief report, every few seconds and when its health
/// is checked, and compares the answers with the catalog. Workers are asked too, since their calls may fail. No leader or
/// majority is involved, so the survey also works during the outages that it is to show. In a large cluster, most silos
/// ask less often, and take another silo's findings in between (<see cref="SurveyThrottle"/>).
/// </para>
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="catalog">Says where replicas should be.</param>
/// <param name="groups">The groups that this silo knows.</param>
/// <param name="roster">Knows which silos have replicas.</param>
/// <param name="members">Knows which silos are gone.</param>
/// <param name="peers">Asks the others.</param>
internal sealed class ReplicaSurvey(
    RaftSiloSettings settings,
    CatalogView catalog,
    GroupRegistry groups,
    SiloRoster roster,
    IClusterMembers members,
    PeerClient peers
)
{
    // Stands for a silo that has no endpoint.
    private static readonly PeerAnswer WithoutRaft = new() { Failure = "it runs without Raft" };

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    // A health check waits this long for new answers, and then uses the last ones. Liveness probes often allow a second.
    private static readonly TimeSpan CheckWait = TimeSpan.FromMilliseconds(300);

    // Until the first round has ended, there are no last answers, and a check could only say that it does not know.
    private static readonly TimeSpan FirstCheckWait = PeerClient.Timeout + CheckWait;

    // Checks that follow each other within this time share a round.
    private static readonly TimeSpan LeastPause = TimeSpan.FromMilliseconds(100);

    // How long a new group may lack replicas on silos that answer. They read the catalog once per second.
    private static readonly TimeSpan CreationTime = TimeSpan.FromSeconds(4);

    // The findings of a round that began longer ago are not passed on.
    private static readonly TimeSpan OldestShared = 3 * Interval;

    private readonly ConcurrentDictionary<string, PeerAnswer> _answers = new(StringComparer.Ordinal);
    private readonly Lock _gate = new();
    private readonly SiloUptimeTracker _uptimes = new();
    private volatile Observations _seen = Observations.None;
    private Task _round = Task.CompletedTask;
    private TimeSpan? _roundBegan;
    private Task _borrowing = Task.CompletedTask;
    private TimeSpan? _borrowingBegan;

    // No surveyor gave its findings when this silo last asked for them.
    private volatile bool _isUnaided;

    // The last round that has ended.
    private volatile Round? _last;

    // When each group was first asked about, and the groups that were no longer new in the last round that has ended.
    private Dictionary<RaftGroupId, TimeSpan> _firstAsked = [];
    private volatile HashSet<RaftGroupId> _established = [];

    /// <summary>The silos as the last round has found them.</summary>
    public Observations Seen => _seen;

    /// <summary>Whether a round has ended.</summary>
    public bool HasFindings => _last is not null;

    /// <summary>The silos that have not answered when they were last asked.</summary>
    public IEnumerable<string> Unanswered =>
        _answers.Where(static one => IsSilent(one.Value)).Select(static one => one.Key);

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

    /// <summary>The findings by the last answers; <see cref="ReplicaFindings.None"/> before the first round has ended.</summary>
    public ReplicaFindings Judge() =>
        _last switch
        {
            null => ReplicaFindings.None,
            { Rest: { } rest } => rest.Borrowed ?? rest.Own,
            var last => Compare(catalog.Current!, _answers, last.Asked),
        };

    /// <summary>The findings after a new round, or after a short wait for it. A silo that rests asks a surveyor.</summary>
    public async Task<ReplicaFindings> JudgeAnewAsync(CancellationToken cancellationToken)
    {
        await JoinRoundUnlessRestingAsync()
            .CompletesWithinAsync(HasFindings ? CheckWait : FirstCheckWait, settings.Time, cancellationToken)
            .ConfigureAwait(false);
        return Judge();
    }

    /// <summary>The findings after a whole round, which a silo that does not answer delays by two seconds.</summary>
    public async Task<ReplicaFindings> JudgeAfterRoundAsync(CancellationToken cancellationToken)
    {
        await JoinRoundAsync().WaitAsync(cancellationToken);
        return _last?.Rest?.Own ?? Judge();
    }

    /// <summary>Answers a silo that rests.</summary>
    public async Task<PeerAnswer> ShareAsync() =>
        _last is { Shared: { } shared } last && settings.Clock.Now - last.Began <= OldestShared
            ? new PeerAnswer { Findings = await Task.Run(() => shared.Value) }
            : new PeerAnswer { Failure = "it has no recent findings from a majority of the silos" };

    /// <summary>
    /// A round's observations, and the newest catalog with the holder settings and zones that the round has found; null
    /// while this silo has no catalog.
    /// </summary>
    public async Task<(Catalog Catalog, Observations Seen)?> ObserveAsync(CancellationToken cancellationToken)
    {
        await JoinRoundAsync().WaitAsync(cancellationToken);
        return catalog.Current is { } known ? (roster.WithHolderSettings(known, _answers), _seen) : null;
    }

    private ReplicaFindings Compare(Catalog known, IReadOnlyDictionary<string, PeerAnswer> answers, Catalog asked) =>
        ReplicaFindings.Of(
            roster.WithHolderSettings(known, answers),
            silo => AnswerOf(silo, answers),
            asked,
            FindUnlisted(known),
            placement => IsEarly(placement, answers),
            silo => IsSilent(answers.GetValueOrDefault(silo)) && members.IsActive(silo)
        );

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
    private bool IsEarly(GroupPlacement placement, IReadOnlyDictionary<string, PeerAnswer> answers) =>
        placement.Replicas.Any(one => !answers.ContainsKey(one.Silo) && !members.IsGone(one.Silo))
        || (
            !_established.Contains(placement.Group)
            && placement.Replicas.All(one => AnswerOf(one.Silo, answers).Report is not null)
        );

    private PeerAnswer AnswerOf(string silo, IReadOnlyDictionary<string, PeerAnswer> answers) =>
        silo != settings.Silo && members.IsGone(silo)
            ? new PeerAnswer { Failure = "it is dead or has left the cluster" }
            : answers.GetValueOrDefault(silo) ?? ReplicaFindings.NotAsked;

    private static bool IsSilent(PeerAnswer? answer) =>
        answer is { Report: null } && !ReferenceEquals(answer, WithoutRaft);

    private bool IsSurveyor(Catalog known) => catalog.IsFollowed || FindSurveyors(known).Contains(settings.Silo);

    private string[] FindSurveyors(Catalog known) =>
        SurveyThrottle.Surveyors(known, silo => silo != settings.Silo && members.IsGone(silo));

    private Task JoinRoundUnlessRestingAsync()
    {
        var now = settings.Clock.Now;
        if (_last is not { Rest: { } rest } last || now >= last.Began + rest.Length || EndsEarly(last.Asked, rest))
        {
            return JoinRoundAsync();
        }

        lock (_gate)
        {
            if (_borrowing.IsCompleted && !(now - _borrowingBegan < LeastPause))
            {
                _borrowingBegan = now;
                _borrowing = Task.Run(() => BorrowAsync(rest));
            }

            return _borrowing;
        }
    }

    // Without a surveyor, only another round shows what a start or a death has changed.
    private bool EndsEarly(Catalog asked, Rest rest)
    {
        var known = catalog.Current!;
        return IsSurveyor(known)
            || (_isUnaided && !(asked.Silos.SequenceEqual(known.Silos) && rest.Gone.SequenceEqual(FindGone(asked))));
    }

    private string[] FindGone(Catalog known) => [.. known.Silos.Select(static one => one.Silo).Where(members.IsGone)];

    private async Task BorrowAsync(Rest rest)
    {
        foreach (var silo in FindSurveyors(catalog.Current!).OrderBy(static _ => Platform.Current.Random.Next()))
        {
            if (await peers.AskAsync(silo, new PeerRequest { Findings = true }) is { Findings: { } findings })
            {
                rest.Borrowed = FindingsCodec.Read(findings);
                _isUnaided = false;
                return;
            }
        }

        // This silo may be cut off, or most silos are down. One early round shows which; the next ones keep their pace.
        if (!_isUnaided)
        {
            _isUnaided = true;
            await JoinRoundAsync();
        }
    }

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
        var began = settings.Clock.Now;
        var occupied = roster.Occupied(known);
        var isCurrent = catalog.IsComplete;
        var gone = FindGone(known);
        var watched = occupied.Union(Holders.Of(known)).ToArray();
        var unlisted = FindUnlisted(known).ToArray();
        var asked = watched
            .Union(known.Silos.Select(static one => one.Silo))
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
                    ?? WithoutRaft
            )
        );
        var found = watched.ToDictionary(
            static silo => silo,
            silo => new SiloObservation(_answers.GetValueOrDefault(silo)?.Report, IsGone: !asked.Contains(silo)),
            StringComparer.Ordinal
        );
        _seen = _uptimes.Add(known, occupied, new Observations(found), began, _last?.Rest?.Length ?? default);
        _firstAsked = CatalogGroups
            .All(known)
            .ToDictionary(static group => group, group => _firstAsked.GetValueOrDefault(group, began));

        // Groups that the catalog lacks have run here before, so they are not new.
        _established =
        [
            .. _firstAsked.Where(one => began - one.Value >= CreationTime).Select(static one => one.Key),
            .. unlisted.Select(static placement => placement.Group),
        ];
        _last = Conclude(new Round(began, known), gone, mayShare: isCurrent && _seen.HasMajority(known, occupied));
    }

    private Round Conclude(Round round, string[] gone, bool mayShare)
    {
        // Later, the answers would not match a catalog in which replicas have moved since.
        var known = catalog.Current!;
        var answers = new Dictionary<string, PeerAnswer>(_answers, StringComparer.Ordinal);
        ReplicaFindings Find() => Compare(known, answers, round.Asked);

        var rest = SurveyThrottle.RestAfter(
            CatalogGroups.Placements(round.Asked).Sum(static one => one.Replicas.Length),
            workers: answers.Keys.Except(_seen.Silos.Keys).Count()
        );
        if (rest > TimeSpan.Zero && !IsSurveyor(round.Asked))
        {
            return round with { Rest = new(rest, gone, Find()) };
        }

        return mayShare ? round with { Shared = new(() => FindingsCodec.Encode(Find())) } : round;
    }

    private sealed record Round(TimeSpan Began, Catalog Asked)
    {
        public Rest? Rest { get; init; }

        // Null also if the findings may be wrong: this silo's catalog may be old, or it may be the one that is cut off.
        public Lazy<FindingsAnswer>? Shared { get; init; }
    }

    private sealed record Rest(TimeSpan Length, string[] Gone, ReplicaFindings Own)
    {
        public ReplicaFindings? Borrowed { get; set; }
    }
}
