using System.Collections.Concurrent;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// What a <see cref="BackupRun"/> does around its barrier entry to become a link of a chain
/// (docs/safety/backups.md#increments). Before the barrier entry it raises the era of all groups. Afterwards it
/// reads from the views whether the groups are recording changes, and for an increment, whether they have recorded all
/// since its predecessor.
/// </summary>
/// <param name="silo">This silo.</param>
/// <param name="previous">The increment's predecessor; null for a full backup.</param>
/// <param name="lease">The lease in which the backup is taken.</param>
internal sealed class ChainStep(BackupContext silo, ChainLink? previous, BackupLease lease)
{
    // A full backup is worth more than its increments, so it then goes on without beginning a chain.
    private const int MaxFailures = 3;

    private const int GroupsAtOnce = 32;

    // The groups' answers, so that a repeated attempt need not ask them again.
    private readonly ConcurrentDictionary<(RaftGroupId Group, uint Era, uint Kept), uint> _raised = new();
    private string[] _elsewhere = [];
    private ChainHistory? _history;
    private uint? _era;
    private int _failures;

    public ChainLink? Previous => previous;

    /// <summary>The link that a complete backup is; null if it can't have increments.</summary>
    public ChainLink? LinkOf(RaftBackup backup) => _era is { } era ? ChainLink.Of(backup, era, _history!) : null;

    /// <summary>Raises the groups' era. Returns why the attempt to take a barrier entry must be repeated, or null.</summary>
    /// <param name="groups">All groups of the backup.</param>
    /// <param name="elsewhere">The families whose records another storage has. All links of a chain have the same.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    public async Task<string?> PrepareAsync(
        RaftGroupId[] groups,
        string[] elsewhere,
        CancellationToken cancellationToken
    )
    {
        _elsewhere = elsewhere;
        _history = null;
        _era = null;
        if (_failures >= MaxFailures)
        {
            return null;
        }

        try
        {
            return Count(await RaiseAsync(groups, cancellationToken));
        }
        catch (Exception exception) when (exception is RaftException or OutcomeUnknownException)
        {
            return Count($"the groups could not be told to record changes: {exception.Message.TrimEnd('.')}");
        }
    }

    /// <summary>Looks at the views of a barrier entry. Returns why the attempt must be repeated, or null.</summary>
    /// <exception cref="ChainEndedException">No increment can follow the predecessor any more.</exception>
    public async Task<string?> CheckAsync(BarrierView[] groups, CancellationToken cancellationToken)
    {
        if (_history is null)
        {
            return null;
        }

        var eras = new ChangeEras[groups.Length];
        await ForAllAsync(groups.Length, cancellationToken, async (index, stopping) =>
        {
            var query = ChangeCodec.Encode(new ChangeQuery { View = groups[index].BarrierId.ToBytes() });
            eras[index] = ChangeCodec.ReadAnswer(await groups[index].ReadAsync(query, stopping)).Eras;
        });
        var least = eras.Min(static one => one.Era);
        if (Array.FindIndex(eras, one => !one.Cover(previous?.Era ?? least)) is >= 0 and var lacking)
        {
            _raised.Clear();
            var reason = $"the group {groups[lacking].Id} has not recorded all changes";
            return previous is null ? Count(reason) : throw new ChainEndedException(reason);
        }

        if (previous is not null)
        {
            // Read after the barrier entry, so that it shows every recovery that the views reflect.
            await silo.MetadataStore.ReadAsync(cancellationToken);
            _history = HistoryNow();
            if (_history.WhyNotAfter(previous.History) is { } reason)
            {
                throw new ChainEndedException(reason);
            }
        }

        _era = least;
        return null;
    }

    private static Task ForAllAsync(
        int count,
        CancellationToken cancellationToken,
        Func<int, CancellationToken, ValueTask> body
    ) =>
        Parallel.ForAsync(
            0,
            count,
            new ParallelOptions { MaxDegreeOfParallelism = GroupsAtOnce, CancellationToken = cancellationToken },
            body
        );

    private string? Count(string? failure)
    {
        if (failure is not null && previous is null && ++_failures == MaxFailures)
        {
            BackupEvents.LogNoChain(silo.Logger, failure);
        }

        return failure;
    }

    private async Task<string?> RaiseAsync(RaftGroupId[] groups, CancellationToken cancellationToken)
    {
        var stallLimit = IncrementSchedule.StallLimitOf(silo.Options);
        var (metadata, _) = await silo.MetadataStore.ChangeAsync(
            now => previous is null && now.Lease == lease ? now with { Chain = now.ChainOrNone.Pin(stallLimit) } : now,
            cancellationToken
        );

        // Read before the barrier entry, so that a recovery after the barrier entry changes it.
        var chain = metadata.ChainOrNone;
        var history = HistoryNow();
        if (!chain.IsRecording)
        {
            return previous is null
                ? "another silo has taken over the lease"
                : throw new ChainEndedException("it was ended meanwhile");
        }

        var command = ChangeCodec.Encode(
            new ChangeCommand
            {
                Eras = new() { Era = chain.Era, Kept = chain.Kept },
            }
        );
        var kept = new uint[groups.Length];
        await ForAllAsync(groups.Length, cancellationToken, async (index, stopping) =>
        {
            var asked = (groups[index], chain.Era, chain.Kept);
            if (!_raised.TryGetValue(asked, out kept[index]))
            {
                var answer = await silo.Groups.Get(groups[index]).ProposeAtOnceAsync(command, stopping);
                kept[index] = _raised[asked] = ChangeCodec.ReadAnswer(answer).Eras.Kept;
            }
        });

        // A recovery of the catalog may have taken it back to earlier eras than the groups have.
        var ahead = previous is null ? kept.Max() : chain.Era;
        if (ahead > chain.Era)
        {
            await silo.MetadataStore.ChangeAsync(
                now => now.ChainOrNone.Era < ahead ? now with { Chain = now.ChainOrNone.End(ahead) } : now,
                cancellationToken
            );
            return "the groups were ahead of the catalog";
        }

        _history = history;
        return null;
    }

    private ChainHistory HistoryNow() =>
        ChainHistory.Of(
            silo.Catalog!,
            silo.Families.Select(static one => one.Name).Except(_elsewhere),
            silo.Keys.Encrypts
        );
}

/// <summary>No increment can follow the chain's last link. The message says why, as a clause.</summary>
internal sealed class ChainEndedException(string reason) : Exception(reason);
