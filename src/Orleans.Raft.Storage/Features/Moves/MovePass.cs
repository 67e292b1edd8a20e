using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Storage.Moves;

/// <summary>What one state adds to a <see cref="RaftMoveReport"/>.</summary>
internal readonly record struct StateMoveOutcome(int States, int Bytes = 0, int AbsentStates = 0, int PendingStates = 0)
{
    public static StateMoveOutcome Uncounted => default;

    public static StateMoveOutcome Absent => new(0, AbsentStates: 1);

    public static StateMoveOutcome Pending => new(0, PendingStates: 1);

    /// <summary>Whether the copy has found the state in Raft already.</summary>
    public bool HadRecord { get; init; }

    public static StateMoveOutcome Present(int bytes) => new(1, bytes);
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
    private volatile RaftMoveReport _report = new();

    public delegate Task<StateMoveOutcome> Visitor(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    );

    public RaftMoveReport Report => _report;

    public int Parallelism { get; init; } = DefaultParallelism;

    /// <summary>Gets every failure, one at a time, also those for which the report has no room.</summary>
    public Action<RaftMoveProblem>? OnFailed { get; set; }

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
    ) => RunAsync(states, visit, skipsForeign: true, cancellationToken);

    /// <summary>Visits states that the groups have.</summary>
    public Task VisitAsync(IAsyncEnumerable<RaftStateId> states, Visitor visit, CancellationToken cancellationToken) =>
        RunAsync(states, visit, skipsForeign: false, cancellationToken);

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
        bool skipsForeign,
        CancellationToken cancellationToken
    )
    {
        Pacer.EnterBackground();
        await ImportRun.RunAsync(states, VisitOneAsync, progress: null, cancellationToken, Parallelism);

        async Task<ImportOutcome> VisitOneAsync(RaftStateId id, CancellationToken token)
        {
            try
            {
                var (type, isOfProvider) = move.Classes.Find(id);
                if (isOfProvider || !skipsForeign)
                {
                    Add(await RetryAsync(id, type, visit, token));
                }
                else
                {
                    Update(static all => all with { Skipped = all.Skipped + 1 });
                }
            }
            catch (Exception exception) when (exception is not RaftBusyException && !token.IsCancellationRequested)
            {
                Fail(new($"{id}", exception.Message));
            }

            return ImportOutcome.Kept;
        }
    }

    private async Task<StateMoveOutcome> RetryAsync(
        RaftStateId id,
        StateClass type,
        Visitor visit,
        CancellationToken token
    )
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await visit(id, type, token);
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

    private void Add(StateMoveOutcome visit) =>
        Update(all =>
            all with
            {
                States = all.States + visit.States,
                Absent = all.Absent + visit.AbsentStates,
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
