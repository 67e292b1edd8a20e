using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Rows;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// Orleans' reminder table in the Raft groups of the silos themselves. A reminder is on the disks of a majority when
/// its upsert returns; a read sees every change acknowledged before it.
/// </summary>
internal sealed class RaftReminderTable(RaftReminderOptions options, RowFamily rows, TimeProvider time)
    : ICancellableReminderTable
{
    /// <summary>Name of the family of groups. Must never change, since stored data is found by it.</summary>
    public const string Family = FamilySettings.Reminders;

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(200);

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
        new(await ReadAsync(grainId, KeyRange.OfPrefix(ReminderKey.OfGrain(grainId)), cancellationToken));

    /// <inheritdoc/>
    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, CancellationToken.None);

    /// <inheritdoc/>
    public async Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(options.RefreshTimeout, time);
        var parts = await RetryAsync(deadline, token => rows.FollowAsync(ReadAsync, token), cancellationToken);

        // No reminder fires during a restore. An error would make Orleans give up on this silo's reminders.
        return new ReminderTableData(rows.IsOpen ? parts.SelectMany(static part => part).Select(ToEntry) : []);

        // Each group's read is retried separately, so groups that have answered are not read again.
        Task<List<Row>[]> ReadAsync(HashRing ring, CancellationToken stopping) =>
            Task.WhenAll(
                ring.PartsOf(begin, end)
                    .Select(part =>
                        RetryAsync(
                            deadline,
                            token => RowRangeReader.ReadAsync(PinnedViewReads.Of(part.Group), part.Ranges, token),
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
            await ReadAsync(grainId, KeyRange.OfKey(ReminderKey.Create(grainId, reminderName)), cancellationToken)
        ).SingleOrDefault();

    /// <inheritdoc/>
    public Task<string?> UpsertRow(ReminderEntry entry) => UpsertRow(entry, CancellationToken.None);

    /// <inheritdoc/>
    public async Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(entry);
        var key = ReminderKey.Create(entry.GrainId, entry.ReminderName);
        var row = new ReminderRow(Platform.Current.NewGuid(), entry.StartAt, entry.Period);
        var command = new RowCommand(ReminderMachine.Upsert, key, row.Encode());
        await rows.RequireOpenAsync(cancellationToken);
        await rows.ProposeAsync(command, cancellationToken);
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
        await rows.RequireOpenAsync(cancellationToken);
        if (!ReminderRow.TryParse(eTag, out var tag))
        {
            return false;
        }

        var command = new RowCommand(ReminderMachine.Remove, key, tag.ToByteArray());
        return (await rows.ProposeAsync(command, cancellationToken)).Result is RowResult.Done;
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

    /// <summary>A row as Orleans gets it.</summary>
    /// <exception cref="RaftException">A later release wrote it.</exception>
    public static ReminderEntry ToEntry(GrainId grain, string name, ReadOnlyMemory<byte> bytes) =>
        ReminderRow.TryDecode(bytes, out var row)
            ? new ReminderEntry
            {
                GrainId = grain,
                ReminderName = name,
                ETag = ReminderRow.TextOf(row.ETag),
                StartAt = row.StartAt,
                Period = row.Period,
            }
            : throw new RaftException(
                $"Reminder '{name}' of grain {grain} has {bytes.Length} bytes of format "
                    + $"{(bytes.IsEmpty ? 0 : bytes.Span[0])}; this release reads format {ReminderRow.Format}. Upgrade "
                    + "this silo."
            );

    private static ReminderEntry ToEntry(Row row)
    {
        var (grain, name) = ReminderKey.Parse(row.Key);
        return ToEntry(grain, name, row.Value);
    }

    private async Task<List<ReminderEntry>> ReadAsync(
        GrainId grain,
        KeyRange range,
        CancellationToken cancellationToken
    )
    {
        await rows.RequireOpenAsync(cancellationToken);
        var found = await rows.ReadAsync(grain.GetUniformHashCode(), [range], cancellationToken);

        // A restore may have begun meanwhile.
        await rows.RequireOpenAsync(cancellationToken);
        return found.ConvertAll(ToEntry);
    }

    // After a failed read Orleans waits half a minute before it reads a silo's reminders again, and gives up after a
    // few failures. Retrying here loads the reminders as soon as the group has a leader.
    private async Task<T> RetryAsync<T>(
        Deadline deadline,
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
                when (exception is RaftUnavailableException or RaftBusyException && RetryPause < deadline.Left)
            {
                await Task.Delay(RetryPause, time, cancellationToken);
            }
        }
    }
}
