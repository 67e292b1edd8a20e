using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// The grain storage from or to which states move. It cannot refuse a silo that has missed a switch, so it holds a
/// <see cref="MoveMarker"/>, and each reading of that is a silo's <b>lease</b> to use it for a short time
/// (docs/safety/moves.md#move-authority).
/// </summary>
/// <param name="name">The other provider's name.</param>
/// <param name="storage">The other provider.</param>
/// <param name="provider">The Raft provider's name.</param>
/// <param name="time">The silo's clock.</param>
internal sealed class NonRaftStorage(string name, IGrainStorage storage, string provider, TimeProvider time)
{
    /// <summary>The marker's grain type and state name.</summary>
    public const string MarkerName = "OrleansRaftMove";

    private const int MaxAttempts = 5;

    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan CallLimit = TimeSpan.FromSeconds(15);

    // Calls wait while the marker is against them, so it is then read more often.
    private static readonly TimeSpan Recheck = TimeSpan.FromMilliseconds(50);

    private readonly GrainId _marker = GrainId.Create(MarkerName, $"of-{provider}");
    private readonly Lock _gate = new();
    private volatile Reading? _known;
    private Task _renewal = Task.CompletedTask;

    /// <summary>So long after the marker was changed, no silo has a lease from before, whatever the rate of its clock.</summary>
    public static TimeSpan LeaseEnd => Lease * ClockRates.MaxRatio;

    public string Name => name;

    public IGrainStorage Storage => storage;

    /// <summary>
    /// The serializer of the storage, which Orleans' providers hold in a field or in their options. Null if it does not
    /// show exactly one. The silo's services cannot tell, because a provider's options may name any other serializer.
    /// </summary>
    public IGrainStorageSerializer? Serializer =>
        storage
            .GetType()
            .GetFields(StateComparison.Own)
            .Select(one => one.GetValue(storage))
            .Select(static value => (value as IStorageProviderSerializerOptions)?.GrainStorageSerializer ?? value)
            .OfType<IGrainStorageSerializer>()
            .Distinct()
            .ToList()
            is [var only]
            ? only
            : null;

    /// <summary>Whether <see cref="HoldAsync"/> would grant the lease at once.</summary>
    public bool IsHeld => _known is { Marker.IsMoved: false } known && time.GetElapsedTime(known.Began) < Lease;

    /// <summary>The marker's epoch if this storage served the states when this was called; null if it may not have.</summary>
    /// <exception cref="RaftUnavailableException">The marker could not be read.</exception>
    public async ValueTask<long?> HoldAsync(CancellationToken cancellationToken) =>
        await FindAsync(static marker => !marker.IsMoved, cancellationToken) is { IsMoved: false } found
            ? found.Turn
            : null;

    /// <summary>Requires that this is the storage with which a move began. An empty one would make all states look absent.</summary>
    /// <exception cref="RaftUnavailableException">It is not, or does not answer.</exception>
    public async Task RequireOfMoveAsync(ulong firstEpoch, CancellationToken cancellationToken)
    {
        if (!IsOfMove(await FindAsync(IsOfMove, cancellationToken)))
        {
            throw new RaftUnavailableException(
                $"The grain storage '{name}' lacks the state '{MarkerName}' with which the move of '{provider}' began. "
                    + "Check that all silos reach the same database. If that was restored, or lets rows expire, run "
                    + "'orleans-raft move start' again."
            );
        }

        bool IsOfMove(MoveMarker marker) => marker.IsMoved && (ulong)marker.Turn == firstEpoch;
    }

    /// <summary>The marker; one of epoch 0 if there is none.</summary>
    public async Task<MoveMarker> ReadMarkerAsync(CancellationToken cancellationToken) =>
        await ReadAsync(cancellationToken) is { RecordExists: true, State: { } marker } ? marker : new();

    /// <summary>Names a further row of the move, which listings skip as they do the marker.</summary>
    public RaftStateId RowOf(string purpose) => new(GrainId.Create(MarkerName, $"{purpose}-of-{provider}"), MarkerName);

    /// <summary>Writes the marker, unless it has this epoch or a later one. Returns whether it has this epoch.</summary>
    public async Task<bool> WriteMarkerAsync(long epoch, bool isMoved, CancellationToken cancellationToken)
    {
        for (var attempt = 0; attempt < MaxAttempts; attempt++)
        {
            var state = await ReadAsync(cancellationToken);
            if (state is { RecordExists: true, State: { } found } && found.Turn >= epoch)
            {
                return found.Turn == epoch && found.IsMoved == isMoved;
            }

            state.State = new MoveMarker { Turn = epoch, IsMoved = isMoved };
            await TryChangeAsync(
                token => storage.WriteStateAsync(MarkerName, _marker, state, token),
                cancellationToken
            );
        }

        throw new RaftException(
            $"The grain storage '{name}' does not return the state '{MarkerName}' that was written to it. A move needs a "
                + "provider that reads consistently, sets RecordExists and checks ETags."
        );
    }

    /// <summary>Makes a call for the move itself, and limits its time. False if the storage reports a conflict.</summary>
    /// <exception cref="RaftUnavailableException">The call has failed in another way.</exception>
    public async Task<bool> TryChangeAsync(Func<CancellationToken, Task> call, CancellationToken cancellationToken)
    {
        try
        {
            await call(cancellationToken).WaitAsync(CallLimit, time, cancellationToken);
            return true;
        }
        catch (InconsistentStateException)
        {
            return false;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            // Orleans cannot serialize the exceptions of most database clients, so callers get the cause as text.
            throw new RaftUnavailableException(
                $"The grain storage '{name}' has failed: {exception.Message}",
                new IOException($"{exception}")
            );
        }
    }

    /// <summary>Reads a state for the move itself.</summary>
    /// <exception cref="RaftUnavailableException">The storage has failed.</exception>
    public async Task<GrainState<T>> ReadAsync<T>(RaftStateId id, CancellationToken cancellationToken)
    {
        var state = new GrainState<T>();
        return await TryChangeAsync(
            token => storage.ReadStateAsync(id.StateName, id.GrainId, state, token),
            cancellationToken
        )
            ? state
            : throw new RaftUnavailableException($"The grain storage '{name}' has answered a read with a conflict.");
    }

    private Task<GrainState<MoveMarker>> ReadAsync(CancellationToken cancellationToken) =>
        ReadAsync<MoveMarker>(new(_marker, MarkerName), cancellationToken);

    // A reading counts from the time at which it began.
    private async ValueTask<MoveMarker> FindAsync(Func<MoveMarker, bool> isWanted, CancellationToken cancellationToken)
    {
        for (var now = time.GetTimestamp(); ; await RenewAsync().WaitAsync(cancellationToken))
        {
            if (_known is not { } known)
            {
                continue;
            }

            var age = time.GetElapsedTime(known.Began, now);
            if (age < (isWanted(known.Marker) ? Lease : Recheck))
            {
                (age > Lease / 4 ? RenewAsync() : null)?.Ignore();
                return known.Marker;
            }
        }
    }

    // All callers share one reading, which runs outside the scheduler of the grain that happens to begin it.
    private Task RenewAsync()
    {
        lock (_gate)
        {
            if (_renewal.IsCompleted)
            {
                _renewal = Task.Run(ReadOnceAsync);
            }

            return _renewal;
        }

        async Task ReadOnceAsync()
        {
            var began = time.GetTimestamp();
            _known = new(await ReadMarkerAsync(CancellationToken.None), began);
        }
    }

    private sealed record Reading(MoveMarker Marker, long Began);
}
