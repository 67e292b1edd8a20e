using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// The reminder table of a deployment that moves the reminders into Raft or out of it, after a stop of all silos. Every
/// call waits until the new table equals the old one, so Orleans starts all reminders from its first read
/// (docs/safety/moves.md#moving-reminders). The leader of the control group copies them, and a move state in the catalog
/// keeps later starts from doing that again.
/// </summary>
internal sealed partial class MovingReminderTable(
    IReminderTable source,
    IReminderTable target,
    RaftReminderCatalog catalog,
    IFeatureHost host,
    ClusterMetadataStore metadataStore,
    ILogger<MovingReminderTable> logger
) : IReminderTable, IDisposable
{
    private const string Family = RaftReminderTable.Family;

    // After so many pauses, a silo that only waits looks for the cause too, so that its own log has it.
    private const int QuietPauses = 20;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(10);
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromMilliseconds(500));
    private static readonly TimeSpan PauseAfterFailure = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();
    private Task? _move;

    /// <summary>The call that has declared this move.</summary>
    public string Call =>
        IsOutward
            ? nameof(RaftReminderMoveExtensions.MoveRemindersFromRaft)
            : nameof(RaftReminderMoveExtensions.MoveRemindersToRaft);

    public bool IsOutward => source is RaftReminderTable;

    /// <inheritdoc/>
    public Task StartAsync(CancellationToken cancellationToken = default) =>
        Task.WhenAll(source.StartAsync(cancellationToken), target.StartAsync(cancellationToken));

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken = default) =>
        Task.WhenAll(_stopping.CancelAsync(), source.StopAsync(cancellationToken), target.StopAsync(cancellationToken));

    /// <inheritdoc/>
    public async Task<ReminderTableData> ReadRows(GrainId grainId) => await (await MovedAsync()).ReadRows(grainId);

    /// <inheritdoc/>
    public async Task<ReminderTableData> ReadRows(uint begin, uint end) =>
        await (await MovedAsync()).ReadRows(begin, end);

    /// <inheritdoc/>
    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) =>
        await (await MovedAsync()).ReadRow(grainId, reminderName);

    /// <inheritdoc/>
    public async Task<string?> UpsertRow(ReminderEntry entry) => await (await MovedAsync()).UpsertRow(entry);

    /// <inheritdoc/>
    public async Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) =>
        await (await MovedAsync()).RemoveRow(grainId, reminderName, eTag);

    /// <inheritdoc/>
    public async Task TestOnlyClearTable() => await (await MovedAsync()).TestOnlyClearTable();

    /// <inheritdoc/>
    public void Dispose() => _stopping.Dispose();

    private async Task<IReminderTable> MovedAsync()
    {
        lock (_gate)
        {
            _move ??= Task.Run(MoveAsync);
        }

        await _move.WaitAsync(WaitLimit, host.Time);
        return target;
    }

    // Orleans gives up on a silo's reminders after a few errors, so failures are retried here.
    private async Task MoveAsync()
    {
        var goal = IsOutward ? RaftMovePhase.InOther : RaftMovePhase.InRaft;
        var stopping = _stopping.Token;
        for (var pauses = 0; ; pauses++)
        {
            try
            {
                var moveState = (await metadataStore.ReadAsync(stopping)).MoveOf(Family);
                if (moveState?.Phase == goal)
                {
                    return;
                }

                var isLeader = host.LeadsControlGroup;
                if (isLeader || pauses % QuietPauses == QuietPauses - 1)
                {
                    await RequireAllMoveAsync();
                }

                if (isLeader)
                {
                    await CopyAsync(moveState, goal, stopping);
                }

                await Task.Delay(Pauses.After(pauses), host.Time, stopping);
            }
            catch (Exception exception) when (!stopping.IsCancellationRequested)
            {
                LogNotMoved(exception);
                await Task.Delay(PauseAfterFailure, host.Time, stopping);
            }
        }
    }

    // A silo of the former deployment still changes the old table.
    private async Task RequireAllMoveAsync()
    {
        if (await DeclaredMoves.FindWithoutAsync(host, Call) is [_, ..] others)
        {
            throw new RaftException(
                $"The reminders are copied only when all running silos have {Call}, which {string.Join(", ", others)} "
                    + "did not confirm. Stop those silos, or restart them with that call."
            );
        }
    }

    private async Task CopyAsync(MoveState? moveState, RaftMovePhase goal, CancellationToken cancellationToken)
    {
        // A copy in the other direction has never ended, so the target is still the one that has all reminders.
        if (moveState?.Phase == (IsOutward ? RaftMovePhase.Starting : RaftMovePhase.Returning))
        {
            await ChangeAsync(moveState, moveState.Then(goal) with { IsSettled = true }, cancellationToken);
            return;
        }

        var wanted = await ReadAsync(source, cancellationToken);
        var present = await ReadAsync(target, cancellationToken);
        if (moveState is null && present.Count > 0 && (!IsOutward || wanted.Count == 0))
        {
            throw new RaftException(
                $"The new table has {present.Count} reminders that a copy would replace or remove, and this cluster knows "
                    + "of no earlier move. If they are the current ones, remove the call that moves the reminders."
            );
        }

        var epoch = (moveState?.Epoch ?? 0) + 1;
        var own = metadataStore.BeginMove(
            Family,
            IsOutward ? RaftMovePhase.Returning : RaftMovePhase.Starting,
            epoch,
            IsOutward
        );
        await ChangeAsync(moveState, own, cancellationToken);
        await ImportRun.RunAsync(
            wanted.Keys.Union(present.Keys).ToAsyncEnumerable(),
            MatchAsync,
            null,
            cancellationToken
        );
        await ChangeAsync(own, own.Then(goal) with { IsSettled = true }, cancellationToken);
        LogMoved(wanted.Count);

        async Task<ImportOutcome> MatchAsync((GrainId Grain, string Name) key, CancellationToken token)
        {
            RequireMoveState(metadataStore.Known, own);
            var found = present.GetValueOrDefault(key);
            if (wanted.GetValueOrDefault(key) is not { } entry)
            {
                return await target.RemoveRow(key.Grain, key.Name, found!.ETag!, token)
                    ? ImportOutcome.Cleared
                    : throw new RaftException(
                        $"The reminder '{key.Name}' of {key.Grain} has changed. Stop all old silos."
                    );
            }

            entry.ETag = found?.ETag;
            await target.UpsertRow(entry, token);
            return ImportOutcome.Written;
        }
    }

    private static void RequireMoveState(ClusterMetadata metadata, MoveState expected)
    {
        if (metadata.MoveOf(Family) != expected)
        {
            throw new RaftException("Another silo has taken the copy over.");
        }
    }

    private async Task ChangeAsync(MoveState? from, MoveState to, CancellationToken cancellationToken)
    {
        var (metadata, _) = await metadataStore.ChangeAsync(
            all => all.MoveOf(Family) == from ? all.WithMove(Family, to) : all,
            cancellationToken
        );
        RequireMoveState(metadata, to);
    }

    private async Task<Dictionary<(GrainId, string), ReminderEntry>> ReadAsync(
        IReminderTable table,
        CancellationToken cancellationToken
    )
    {
        // During a restore, Raft's table shows no reminders.
        metadataStore.RequireOpen();
        var all = new Dictionary<(GrainId, string), ReminderEntry>();
        await foreach (var entry in catalog.ReadAsync(table, cancellationToken))
        {
            all[(entry.GrainId, entry.ReminderName)] = entry;
        }

        return all;
    }

    [LoggerMessage(1, LogLevel.Information, "{Count} reminders have moved to the new table")]
    private partial void LogMoved(int count);

    [LoggerMessage(2, LogLevel.Warning, "The reminders have not moved yet, so none fires. This will be retried")]
    private partial void LogNotMoved(Exception exception);
}
