using Orleans.Configuration;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// Orleans' reminder table in the Raft groups of the silos themselves. A reminder is on the disks of a majority when
/// its upsert returns; a read sees every change acknowledged before it.
/// </summary>
internal sealed class RaftReminderTable(RaftReminderOptions options, IRaftGroupFactory factory, TimeProvider time)
    : IReminderTable
{
    /// <summary>Name of the family of groups. Must never change, since stored data is found by it.</summary>
    public const string Family = BackupFormat.Reminders;

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(200);

    private volatile ReminderRing? _ring;

    /// <summary>
    /// Does nothing. All silos start their tables in the same stage, so waiting here for a majority would make the
    /// silos wait for each other.
    /// </summary>
    public Task StartAsync(CancellationToken cancellationToken = default) =>
        cancellationToken.IsCancellationRequested ? Task.FromCanceled(cancellationToken) : Task.CompletedTask;

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task<ReminderTableData> ReadRows(GrainId grainId) => ReadRows(grainId, CancellationToken.None);

    /// <inheritdoc/>
    public async Task<ReminderTableData> ReadRows(GrainId grainId, CancellationToken cancellationToken) =>
        new(await ReadAsync(grainId, KeyRange.Of(grainId), cancellationToken));

    /// <inheritdoc/>
    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, CancellationToken.None);

    /// <inheritdoc/>
    public async Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        var parts = await RetryAsync(began, token => FollowAsync(ReadAsync, token), cancellationToken);
        return new ReminderTableData(parts.SelectMany(part => part));

        // Each group's read is retried separately, so groups that have answered are not read again.
        Task<List<ReminderEntry>[]> ReadAsync(ReminderRing ring, CancellationToken stopping) =>
            Task.WhenAll(
                ring.PartsOf(begin, end)
                    .Select(part =>
                        RetryAsync(
                            began,
                            token => RangeReading.ReadAsync((IReplicaReads)part.Group, part.Ranges, token),
                            stopping
                        )
                    )
            );
    }

    /// <inheritdoc/>
    public Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) =>
        ReadRow(grainId, reminderName, CancellationToken.None);

    /// <inheritdoc/>
    public async Task<ReminderEntry?> ReadRow(
        GrainId grainId,
        string reminderName,
        CancellationToken cancellationToken
    ) =>
        (
            await ReadAsync(grainId, KeyRange.Of(ReminderKey.Create(grainId, reminderName)), cancellationToken)
        ).SingleOrDefault();

    /// <inheritdoc/>
    public Task<string?> UpsertRow(ReminderEntry entry) => UpsertRow(entry, CancellationToken.None);

    /// <inheritdoc/>
    public async Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(entry);
        var key = ReminderKey.Create(entry.GrainId, entry.ReminderName);
        var row = new ReminderRow(Guid.NewGuid(), entry.StartAt, entry.Period);
        var command = new ReminderCommand(ReminderCommandKind.Upsert, key, row.Encode());
        await DecideAsync(entry.GrainId, command, cancellationToken);
        return ReminderRow.TextOf(row.ETag);
    }

    /// <inheritdoc/>
    public Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) =>
        RemoveRow(grainId, reminderName, eTag, CancellationToken.None);

    /// <inheritdoc/>
    public async Task<bool> RemoveRow(
        GrainId grainId,
        string reminderName,
        string eTag,
        CancellationToken cancellationToken
    )
    {
        var key = ReminderKey.Create(grainId, reminderName);
        return ReminderRow.TryParse(eTag, out var tag)
            && await DecideAsync(
                grainId,
                new ReminderCommand(ReminderCommandKind.Remove, key, tag.ToByteArray()),
                cancellationToken
            ) is ReminderVerdict.Done;
    }

    /// <inheritdoc/>
    public Task TestOnlyClearTable() => TestOnlyClearTable(CancellationToken.None);

    /// <inheritdoc/>
    public async Task TestOnlyClearTable(CancellationToken cancellationToken)
    {
        var all = await ReadRows(0, 0, cancellationToken);
        foreach (var some in all.Reminders.Chunk(1000))
        {
            await Task.WhenAll(
                some.Select(entry => RemoveRow(entry.GrainId, entry.ReminderName, entry.ETag!, cancellationToken))
            );
        }
    }

    private Task<List<ReminderEntry>> ReadAsync(
        GrainId grain,
        KeyRange[] ranges,
        CancellationToken cancellationToken
    ) =>
        FollowAsync(
            (ring, token) =>
                RangeReading.ReadAsync((IReplicaReads)ring.GroupOf(grain.GetUniformHashCode()), ranges, token),
            cancellationToken
        );

    /// <summary>Lets a grain's group decide a command.</summary>
    /// <exception cref="RaftException">Nothing was changed.</exception>
    public Task<ReminderVerdict> DecideAsync(
        GrainId grain,
        ReminderCommand command,
        CancellationToken cancellationToken
    ) =>
        FollowAsync(
            (ring, token) => DecideAsync(ring.GroupOf(grain.GetUniformHashCode()), grain, command, token),
            cancellationToken
        );

    private static async Task<ReminderVerdict> DecideAsync(
        IRaftGroup group,
        GrainId grain,
        ReminderCommand command,
        CancellationToken cancellationToken
    )
    {
        var bytes = await group.ProposeAsync(command.Encode(), cancellationToken);
        if (!ReminderAnswer.TryDecode(bytes, out var answer))
        {
            throw new OutcomeUnknownException(
                $"{command.Kind} of a reminder of grain {grain} was decided by group {group.Id}, and its answer of "
                    + $"{bytes.Length} bytes can't be read. Do all silos run the same release?"
            );
        }

        return answer.Verdict is ReminderVerdict.Done or ReminderVerdict.NoMatch ? answer.Verdict
            : answer.Verdict is ReminderVerdict.NotOwned ? throw new SlotElsewhereException(group.Id)
            : throw new RaftException(
                $"{command.Kind} of a reminder of grain {grain}: group {group.Id} answered {answer.Verdict}; nothing was "
                    + "changed. Do all silos run the same release?"
            );
    }

    // If a group refuses a slot that it no longer owns, asks all groups for their slots and retries.
    private async Task<T> FollowAsync<T>(
        Func<ReminderRing, CancellationToken, Task<T>> call,
        CancellationToken cancellationToken
    )
    {
        var ring = await RingAsync(cancellationToken);
        for (var moves = 0; ; moves++)
        {
            try
            {
                return await call(ring, cancellationToken);
            }
            catch (SlotElsewhereException) when (moves < GroupRouter.MaxMoves)
            {
                await ring.FindOwnersAsync(cancellationToken);
            }
        }
    }

    /// <summary>All groups, in the order of the ring.</summary>
    public async ValueTask<IRaftGroup[]> GroupsAsync(CancellationToken cancellationToken) =>
        (await RingAsync(cancellationToken)).Groups;

    private async ValueTask<ReminderRing> RingAsync(CancellationToken cancellationToken) =>
        _ring ??= new ReminderRing(await GroupFamily.FindAsync(factory, Family, cancellationToken));

    // After a failed read Orleans waits half a minute before it reads a silo's reminders again, and gives up after a
    // few failures. Retrying here loads the reminders as soon as the group has a leader.
    private async Task<T> RetryAsync<T>(
        long began,
        Func<CancellationToken, Task<T>> read,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            try
            {
                return await read(cancellationToken);
            }
            catch (Exception exception)
                when (exception is RaftUnavailableException or RaftBusyException
                    && time.GetElapsedTime(began) + RetryPause < options.RefreshTimeout
                )
            {
                await Task.Delay(RetryPause, time, cancellationToken);
            }
        }
    }
}
