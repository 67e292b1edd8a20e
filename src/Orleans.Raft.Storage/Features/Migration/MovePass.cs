using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Storage.Migration;

/// <summary>What one state adds to a <see cref="RaftMoveReport"/>.</summary>
internal readonly record struct MoveOutcome(int States, int Bytes = 0, int AbsentStates = 0, int PendingStates = 0)
{
    public static MoveOutcome Uncounted => default;

    public static MoveOutcome Absent => new(0, AbsentStates: 1);

    public static MoveOutcome Pending => new(0, PendingStates: 1);

    /// <summary>Whether the copy has found the state in Raft already.</summary>
    public bool HadRecord { get; init; }

    /// <summary>1 for a listed state that another provider serves.</summary>
    public int SkippedStates { get; init; }

    public static MoveOutcome Present(int bytes) => new(1, bytes);
}

/// <summary>Does something with many states at once, and counts the results. A state that fails does not end it.</summary>
internal sealed class MovePass(ProviderMove move, IProgress<RaftMoveReport>? progress = null)
{
    public const int DefaultParallelism = 32;
    public const int MaxProblems = 20;

    private const int MaxAttempts = 5;

    // From so many failures on, the cause is unlikely to pass within a retry.
    private const int MaxRetriedFailures = 100;

    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(1));

    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _causes = [];
    private readonly HashSet<UInt128> _failed = [];
    private readonly OtherProviders _providers = new(move);
    private volatile RaftMoveReport _report = new();

    public delegate Task<MoveOutcome> Visitor(RaftStateId id, StateClass type, CancellationToken cancellationToken);

    public RaftMoveReport Report => _report;

    public int Parallelism { get; init; } = DefaultParallelism;

    /// <summary>Gets every failure, one at a time, also those for which the report has no room.</summary>
    public Action<RaftMoveProblem>? OnFailed { get; set; }

    /// <summary>Whether the records that need no class stop being pending; see <see cref="UnneededRecords"/>.</summary>
    public bool ReleasesUnneeded { get; init; }

    /// <summary>Whether a state that fails several visits counts once, and <see cref="HasFailed"/> knows it.</summary>
    public bool RemembersFailures { get; init; }

    /// <summary>How many states of one cause the report names, so that a frequent cause does not hide the others.</summary>
    public int ExamplesPerCause { get; init; } = MaxProblems;

    /// <summary>After the pass, the causes that have more states than that.</summary>
    public IEnumerable<RaftMoveProblem> FrequentCauses =>
        _causes
            .Where(one => one.Value > ExamplesPerCause)
            .Select(static one => new RaftMoveProblem(null, $"{one.Value} states in all: {one.Key}"));

    /// <summary>Visits the states of the application's listing, except those of other providers.</summary>
    public Task VisitListedAsync(Visitor visit, CancellationToken cancellationToken) =>
        VisitListedAsync(move.ListAsync(cancellationToken), visit, cancellationToken);

    /// <summary>Visits states of the other storage, except those of other providers.</summary>
    public Task VisitListedAsync(
        IAsyncEnumerable<RaftStateId> states,
        Visitor visit,
        CancellationToken cancellationToken
    ) => RunAsync(states, visit, isListed: true, cancellationToken);

    /// <summary>Visits states that the groups have.</summary>
    public Task VisitAsync(IAsyncEnumerable<RaftStateId> states, Visitor visit, CancellationToken cancellationToken) =>
        RunAsync(states, visit, isListed: false, cancellationToken);

    public bool HasFailed(RaftStateId id)
    {
        lock (_gate)
        {
            return _failed.Contains(default(KeyCollisionKinds).HashOf(id));
        }
    }

    public void Fail(RaftMoveProblem problem) =>
        Update(all =>
        {
            OnFailed?.Invoke(problem);
            var cause = problem.State is { } state
                ? problem.Reason.Replace(state, "…", StringComparison.Ordinal)
                : problem.Reason;
            var count = _causes.GetValueOrDefault(cause) + 1;
            var hasRoom = all.Problems.Count < MaxProblems;
            if (hasRoom || count > 1)
            {
                _causes[cause] = count;
            }

            return all with
            {
                Failed = all.Failed + 1,
                Problems = hasRoom && count <= ExamplesPerCause ? [.. all.Problems, problem] : all.Problems,
            };
        });

    private async Task RunAsync(
        IAsyncEnumerable<RaftStateId> states,
        Visitor visit,
        bool isListed,
        CancellationToken cancellationToken
    )
    {
        Pacer.EnterBackground();
        await ImportRun.RunAsync(states, VisitOneAsync, progress: null, cancellationToken, Parallelism);

        async Task<ImportOutcome> VisitOneAsync(RaftStateId id, CancellationToken token)
        {
            try
            {
                Add(await RetryAsync(() => ChooseAsync(id, token), token));
            }
            catch (Exception exception) when (exception is not RaftBusyException && !token.IsCancellationRequested)
            {
                if (IsNewFailure(id))
                {
                    Fail(new($"{id}", exception.Message));
                }
            }

            return ImportOutcome.Kept;
        }

        async Task<MoveOutcome> ChooseAsync(RaftStateId id, CancellationToken token)
        {
            if (isListed && !await _providers.IsOwnAsync(id, token))
            {
                return new(0) { SkippedStates = 1 };
            }

            if (move.Classes.IsKnown(id))
            {
                return await visit(id, move.Classes.Find(id).Class, token);
            }

            return await new UnneededRecords(move).RequireAsync(id, ReleasesUnneeded, token);
        }
    }

    private bool IsNewFailure(RaftStateId id)
    {
        lock (_gate)
        {
            return !RemembersFailures || _failed.Add(default(KeyCollisionKinds).HashOf(id));
        }
    }

    private async Task<MoveOutcome> RetryAsync(Func<Task<MoveOutcome>> visit, CancellationToken token)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await visit();
            }
            catch (Exception exception)
                when (exception is RaftUnavailableException or OutcomeUnknownException
                    && attempt < MaxAttempts
                    && _report.Failed < MaxRetriedFailures
                )
            {
                await Task.Delay(Pauses.After(attempt - 1), move.Time, token);
            }
        }
    }

    private void Add(MoveOutcome visit) =>
        Update(all =>
            all with
            {
                States = all.States + visit.States,
                Absent = all.Absent + visit.AbsentStates,
                Skipped = all.Skipped + visit.SkippedStates,
                Pending = all.Pending + visit.PendingStates,
                Bytes = all.Bytes + visit.Bytes,
                LargestBytes = Math.Max(all.LargestBytes, visit.Bytes),
            }
        );

    private void Update(Func<RaftMoveReport, RaftMoveReport> change)
    {
        lock (_gate)
        {
            _report = change(_report);
            progress?.Report(_report);
        }
    }
}
