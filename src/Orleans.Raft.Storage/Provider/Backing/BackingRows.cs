using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// A replica's payloads in a named grain storage, one row per state. The key contains store id, replica and generation,
/// so no incarnation sees another's rows (docs/safety/states.md#backing-rows). Writes are idempotent: the highest version
/// wins, in whatever order they arrive.
/// </summary>
internal sealed partial class BackingRows(
    string backing,
    IGrainStorage storage,
    BackingStorageStartGate gate,
    BackingMetrics metrics,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>The name of the state in each row.</summary>
    public const string StateName = "raft";

    private static readonly GrainType RowType = GrainType.Create("orleans-raft-row");
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(2));

    /// <summary>
    /// Timeout of one storage call. Without it, a call that a driver loses would block the group for ever.
    /// </summary>
    private static readonly TimeSpan CallLimit = TimeSpan.FromMinutes(2);

    private volatile RefusedRow? _refused;

    /// <summary>The storage's name.</summary>
    public string Name => backing;

    /// <inheritdoc cref="BackingStorageStartGate.IsOpen"/>
    public Task IsOpen => gate.IsOpen;

    /// <summary>
    /// Describes the row that the storage last refused and has not accepted since; null if there is none.
    /// </summary>
    public string? Refusal => _refused?.Reason;

    /// <summary>
    /// The key of a state's row. The record key is hashed, because databases limit key length; if two hashes collide,
    /// version and checksum tell the rows apart.
    /// </summary>
    public static GrainId KeyOf(ReplicaRowsLocation place, RaftGroupId group, ReadOnlySpan<byte> recordKey) =>
        KeyOf(place.Home, place.Generation, group, recordKey);

    /// <summary>The same for a replica that does not run.</summary>
    public static GrainId KeyOf(ReplicaStoreId home, long generation, RaftGroupId group, ReadOnlySpan<byte> recordKey)
    {
        var hash = Convert.ToHexStringLower(SHA256.HashData(recordKey));
        var key = $"{home.Store:N}-{home.Replica}-{generation}-{group.Index}-{hash}";
        return GrainId.Create(RowType, IdSpan.Create(key));
    }

    /// <summary>Reads a row; null where there is none.</summary>
    public async Task<BackedPayload?> ReadAsync(GrainId key, CancellationToken stopping)
    {
        // Yields first: reads begin on the replica's turn, and a driver that blocks would leave the group without a
        // leader meanwhile.
        await gate.IsOpen.WaitAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        var state = await ReadStateAsync(key, stopping).ConfigureAwait(false);
        return state.RecordExists ? state.State : null;
    }

    /// <summary>Stores a payload, retrying until the storage has acknowledged it or holds a newer version.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="record">The record that the payload belongs to.</param>
    /// <param name="payload">What is stored.</param>
    /// <param name="keep">Called with the old row, and awaited, before that row is overwritten.</param>
    /// <param name="stopping">Ends the waiting.</param>
    /// <returns>False if the storage holds a newer version instead.</returns>
    public async Task<bool> WriteAsync(
        GrainId key,
        GrainRecord record,
        BackedPayload payload,
        Func<BackedPayload, Task>? keep,
        CancellationToken stopping
    )
    {
        var isLaterThere = false;
        await PersistAsync(key, payload, Stays, keep, stopping).ConfigureAwait(false);
        return !isLaterThere;

        bool Stays(BackedPayload stored)
        {
            isLaterThere = stored.IsNewerThan(record.Version);
            return isLaterThere || stored.Matches(record);
        }
    }

    /// <summary>
    /// Removes a row unless it is newer than the given version; completes when the storage has acknowledged.
    /// </summary>
    public Task ClearAsync(
        GrainId key,
        RecordVersion? unlessNewerThan,
        Func<BackedPayload, Task>? keep,
        CancellationToken stopping
    ) =>
        PersistAsync(
            key,
            null,
            stored => unlessNewerThan is { } version && stored.IsNewerThan(version),
            keep,
            stopping
        );

    // A row that the storage's serializer can't read looks like an outage, and can't be overwritten without its ETag.
    private async Task<GrainState<BackedPayload>> ReadStateAsync(GrainId key, CancellationToken stopping)
    {
        try
        {
            var state = new GrainState<BackedPayload>();
            await LimitAsync(storage.ReadStateAsync(StateName, key, state, stopping)).ConfigureAwait(false);
            return state;
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            throw new IOException(
                $"row {key} can't be read from backing storage '{backing}' ({exception.Message}). If only this row "
                    + "fails, it is damaged: keep a copy and delete it there; it is then fetched from another "
                    + "replica, if the group has one",
                exception
            );
        }
    }

    // A call that timed out may still write later; that is handled like any other late write.
    private Task LimitAsync(Task call) => call.WaitAsync(CallLimit, time);

    // Writes the payload, or removes the row if the payload is null, unless "stays" accepts the stored row. Each
    // attempt reads the row first: its ETag keeps a killed process's late write from overwriting this one.
    private async Task PersistAsync(
        GrainId key,
        BackedPayload? payload,
        Func<BackedPayload, bool> stays,
        Func<BackedPayload, Task>? keep,
        CancellationToken stopping
    )
    {
        await gate.IsOpen.WaitAsync(stopping).ConfigureAwait(false);
        var pauses = 0;
        var wasOvertaken = false;
        var started = time.GetTimestamp();
        while (true)
        {
            try
            {
                var state = await ReadStateAsync(key, stopping).ConfigureAwait(false);
                if (state.RecordExists ? state.State is null || !stays(state.State) : payload is not null)
                {
                    if (keep is not null && state is { RecordExists: true, State: { } overwritten })
                    {
                        await keep(overwritten).ConfigureAwait(false);
                    }

                    state.State = payload ?? state.State;
                    var change = payload is null
                        ? storage.ClearStateAsync(StateName, key, state, stopping)
                        : storage.WriteStateAsync(StateName, key, state, stopping);
                    await LimitAsync(change).ConfigureAwait(false);
                }

                metrics.Persisted(backing, time.GetElapsedTime(started));
                if (_refused?.Key == key)
                {
                    _refused = null;
                }

                return;
            }
            catch (InconsistentStateException) when (!wasOvertaken)
            {
                // A late write of an earlier incarnation came first; the next attempt sees its row. A second conflict
                // means that the storage serves stale reads, and is retried with a pause below.
                wasOvertaken = true;
                stopping.ThrowIfCancellationRequested();
            }
            catch (Exception exception)
                when (exception is not OperationCanceledException || !stopping.IsCancellationRequested)
            {
                var what = payload is null
                    ? "a removal"
                    : $"{payload.Payload?.Length} bytes of state '{payload.State}' of grain {payload.Grain}";
                metrics.Failed(backing);
                LogFailed(exception, backing, key, what, time.GetElapsedTime(started));
                _refused = new RefusedRow(key, $"'{backing}' does not take row {key}, {what}: {exception.Message}");
                await Task.Delay(Pauses.After(pauses++), time, stopping).ConfigureAwait(false);
            }
        }
    }

    [LoggerMessage(
        EventId = 10,
        Level = LogLevel.Warning,
        Message = "Backing storage '{Backing}' did not take row {Key}, {What}, tried for {Elapsed}; its group "
            + "waits for it"
    )]
    private partial void LogFailed(Exception exception, string backing, GrainId key, string what, TimeSpan elapsed);

    private sealed record RefusedRow(GrainId Key, string Reason);
}
