using System.Collections.Frozen;
using System.Runtime.CompilerServices;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;
using Orleans.Storage;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Reaches a provider's states beside their grains, and gives the answers that the grains would give
/// (docs/safety/data.md#beside-the-grain). Listings, exports, the state feed, imports, the console and erasures all use
/// it.
/// </summary>
/// <remarks>
/// <para>
/// The record of a transactional state is not its value. It may have <b>prepared changes</b>, which have perhaps
/// committed, and only another grain knows. It may have <b>commit records</b>, which other grains need to learn that.
/// And it may have no value at all. Only its grain can <b>settle</b> it, that is, learn and store the outcomes.
/// </para>
/// <para>
/// So a reader has a record with prepared changes settled, reads it again, and keeps only its committed value. A writer
/// waits for a version that has neither those nor commit records, and changes only that version. It then deactivates
/// the grain, which would otherwise answer from the former state in its memory.
/// </para>
/// </remarks>
/// <param name="provider">The provider's name.</param>
/// <param name="router">Finds the group of a state.</param>
/// <param name="serializers">Reads its records.</param>
/// <param name="settler">Settles transactions.</param>
/// <param name="storage">Gets the provider's grain storage, which is created after its parts.</param>
/// <param name="active">Deactivates grains; null outside a silo of a cluster.</param>
/// <param name="time">The clock.</param>
internal sealed class StateAccess(
    string provider,
    GroupRouter router,
    StateSerializers serializers,
    ITransactionSettler settler,
    Func<IGrainStorage> storage,
    ActiveGrains? active,
    TimeProvider time
)
{
    private const RaftReadOptions Current = RaftReadOptions.Linearizable;

    // How far a listing reads on while a state is being settled.
    private const int MaxOpenRecords = 64;

    private const string SettlingRemedy =
        "Try again when all grains of the transaction can be activated, and 'orleans-raft status' is healthy.";

    // After a crash, the grains need a while to become available again.
    private static readonly TimeSpan SettlingLimit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan BriefLimit = TimeSpan.FromSeconds(1);
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(500));

    /// <summary>The records as they are stored.</summary>
    public StateRecords Records => field ??= new(router, serializers);

    public bool IsTransactional(RaftStateId id) => TransactionalClassOf(id) is not null;

    /// <summary>A state with all transactions that were acknowledged before the call; null without a value.</summary>
    /// <exception cref="RaftUnavailableException">The outcome of a transaction could not be learned.</exception>
    public async Task<RaftStateRecord?> ReadAsync(
        RaftStateId id,
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) =>
        await Records.FindAsync(id, options, cancellationToken) is { } record
            ? await SettleAsync(record, cancellationToken)
            : null;

    /// <summary>The same for a record that the caller has read.</summary>
    /// <inheritdoc cref="ReadAsync" path="/exception"/>
    public async ValueTask<RaftStateRecord?> SettleAsync(RaftStateRecord record, CancellationToken cancellationToken)
    {
        var id = new RaftStateId(record.GrainId, record.StateName);
        if (TransactionalClassOf(id) is not { } type || type.TryRead(record) is not { } stored)
        {
            return record;
        }

        if (!type.PreparedOf(stored).Any())
        {
            return Resolve(record, type, stored, FrozenSet<Guid>.Empty);
        }

        var limit = Deadline.After(SettlingLimit, time);
        for (var attempt = 0; await TrySettleAsync(id, cancellationToken) is { } failure; attempt++)
        {
            if (!await limit.TryPauseAsync(Pauses.After(attempt), cancellationToken))
            {
                throw new RaftUnavailableException($"{failure.Message} {SettlingRemedy}");
            }
        }

        // What is prepared now belongs to transactions that had not committed when the first record was read.
        var settled = await Records.ReadAsync(id, cancellationToken);
        return settled is null ? null : Resolve(settled, FrozenSet<Guid>.Empty);
    }

    /// <summary>The transactions that a record of a backup shows to have committed.</summary>
    public IEnumerable<Guid> CommitsOf(RaftStateRecord record) =>
        TryOpen(record) is { } open ? open.Type.CommitsOf(open.Stored) : [];

    /// <summary>Whether a record of a backup has prepared changes.</summary>
    public bool HasPrepared(RaftStateRecord record) =>
        TryOpen(record) is { } open && open.Type.PreparedOf(open.Stored).Any();

    /// <summary>
    /// Settles a record without its grain, as for a backup, whose transactions the grains have long forgotten. Returns
    /// null if that leaves no value.
    /// </summary>
    /// <param name="record">The record.</param>
    /// <param name="committed">The transactions that had committed.</param>
    public RaftStateRecord? Resolve(RaftStateRecord record, IReadOnlySet<Guid> committed) =>
        TryOpen(record) is { } open ? Resolve(record, open.Type, open.Stored, committed) : record;

    /// <summary>What other grains need of a record, which is none of its values; null if they need nothing.</summary>
    public RaftStateRecord? KeepOnlyCommits(RaftStateRecord record) =>
        TryOpen(record) is { } open ? Replace(record, open.Type, open.Type.OnlyCommitsOf(open.Stored)) : null;

    /// <summary>The same for the records of a listing, in their order. It leaves out those without a value.</summary>
    /// <inheritdoc cref="ReadAsync" path="/exception"/>
    public async IAsyncEnumerable<RaftStateRecord> SettleAllAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var open = new Queue<Task<RaftStateRecord?>>();
        await using var reader = records.GetAsyncEnumerator(cancellationToken);
        var hasMore = true;
        while (hasMore || open.Count > 0)
        {
            if (open.TryPeek(out var first) && (first.IsCompleted || !hasMore || open.Count == MaxOpenRecords))
            {
                if (await open.Dequeue() is { } settled)
                {
                    yield return settled;
                }

                continue;
            }

            hasMore = await reader.MoveNextAsync();
            if (hasMore)
            {
                // The caller may stop before it comes to this one.
                var settling = SettleAsync(reader.Current, cancellationToken).AsTask();
                settling.Ignore();
                open.Enqueue(settling);
            }
        }
    }

    /// <summary>
    /// Reads a version that no transaction needs (docs/safety/data.md#settled-transactions). A record that is damaged
    /// or can't be deserialized counts as one, because replacing it is the way to repair it.
    /// </summary>
    /// <exception cref="RaftUnavailableException">There was no such version in time.</exception>
    public async Task<FoundState> ReadForChangeAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        var (found, obstacle) = await TryComeToRestAsync(id, SettlingLimit, cancellationToken);
        return found
            ?? throw new RaftUnavailableException(
                $"The state {id} was not changed, because transactions still need its record. "
                    + (obstacle is null ? "Its grain may be too busy." : obstacle.Message)
                    + $" {SettlingRemedy}"
            );
    }

    /// <summary>
    /// Waits briefly for such a version. A grain that drops its commit records changes the ETag, which would otherwise
    /// happen between a person's look at a state and their change of it.
    /// </summary>
    public Task SteadyAsync(RaftStateId id, CancellationToken cancellationToken) =>
        IsTransactional(id) ? TryComeToRestAsync(id, BriefLimit, cancellationToken) : Task.CompletedTask;

    /// <summary>Clears a version; false if the state has another one by now. The change feed gets the clear.</summary>
    public async Task<bool> TryClearAsync(FoundState found, CancellationToken cancellationToken)
    {
        try
        {
            // The provider keeps the tombstone of this class, whatever its options say.
            if (IsTransactional(found.Id))
            {
                await ClearAsync<TransactionalStateRecord<object>>();
            }
            else
            {
                await ClearAsync<int>();
            }

            return true;
        }
        catch (InconsistentStateException)
        {
            return false;
        }

        Task ClearAsync<T>() =>
            storage()
                .ClearStateAsync(
                    found.Id.StateName,
                    found.Id.GrainId,
                    new GrainState<T> { ETag = found.Precondition.ToETag() },
                    cancellationToken
                );
    }

    /// <summary>Clears the record that a listing has found; false if it has changed, or is gone.</summary>
    /// <inheritdoc cref="ReadForChangeAsync" path="/exception"/>
    public async Task<bool> TryClearAsync(RaftStateId id, GrainRecord listed, CancellationToken cancellationToken)
    {
        var found = IsTransactional(id) ? await ReadForChangeAsync(id, cancellationToken) : FoundState.Of(id, listed);
        return found.Stored is { Exists: true } && await TryClearAsync(found, cancellationToken);
    }

    /// <inheritdoc cref="ActiveGrains.DeactivateAsync"/>
    public Task<Deactivation> DeactivateAsync(IEnumerable<GrainId> grains, CancellationToken cancellationToken) =>
        active?.DeactivateAsync(grains, cancellationToken)
        ?? Task.FromResult(new Deactivation(WasActive: false, Unreached: []));

    private StoredClass? TransactionalClassOf(RaftStateId id) =>
        serializers.StoredClassOf(id) is { IsTransactional: true } type && settler.Serves(provider) ? type : null;

    // The records of a backup know no serializers.
    private (StoredClass Type, object Stored)? TryOpen(RaftStateRecord record)
    {
        if (TransactionalClassOf(new(record.GrainId, record.StateName)) is not { } type)
        {
            return null;
        }

        var readable = With(record, record.SerializerId, record.Payload);
        return type.TryRead(readable) is { } stored ? (type, stored) : null;
    }

    // A copy with prepared changes or commit records would make its grain call the others of those transactions.
    private RaftStateRecord? Resolve(
        RaftStateRecord record,
        StoredClass type,
        object stored,
        IReadOnlySet<Guid> committed
    )
    {
        var isPlain = type.IsSettled(stored) && type.ValueOf(stored) is not null;
        return isPlain ? record : Replace(record, type, type.Resolve(stored, committed));
    }

    private RaftStateRecord? Replace(RaftStateRecord record, StoredClass type, object? stored)
    {
        if (stored is null)
        {
            return null;
        }

        var written = type.Write(stored, serializers.Of(record.SerializerId));
        return With(record, written.SerializerId, written.Payload.ToMemory());
    }

    private RaftStateRecord With(RaftStateRecord record, SerializerId serializerId, ReadOnlyMemory<byte> payload) =>
        new(record.GrainId, record.StateName, serializerId, payload, record.ETag, serializers);

    private async Task<RaftException?> TrySettleAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        try
        {
            await settler.SettleAsync(id, cancellationToken);
            return null;
        }
        catch (RaftUnavailableException exception)
        {
            return exception;
        }
    }

    private async Task<(FoundState? Found, RaftException? Obstacle)> TryComeToRestAsync(
        RaftStateId id,
        TimeSpan allowed,
        CancellationToken cancellationToken
    )
    {
        var limit = Deadline.After(allowed, time);
        RaftException? obstacle = null;
        for (var attempt = 0; ; attempt++)
        {
            if (await TryReadSettledAsync(id, cancellationToken) is { } found)
            {
                return (found, null);
            }

            if (attempt > 0 && !await limit.TryPauseAsync(Pauses.After(attempt - 1), cancellationToken))
            {
                return (null, obstacle);
            }

            obstacle = await TrySettleAsync(id, cancellationToken);
        }
    }

    // Null if transactions need the record.
    private async Task<FoundState?> TryReadSettledAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        var location = await router.LocateAsync(id.GrainId, id.StateName, cancellationToken);
        var found = FoundState.Of(id, await router.ReadAsync(location, Current, cancellationToken));
        if (TransactionalClassOf(id) is not { } type || found.Stored is not { Exists: true, Damage: null } stored)
        {
            return found;
        }

        var item = new KeyedRecord(location.Key, stored);
        var record = await Records.ToRecordAsync(location.Group.Id, item, Current, cancellationToken);
        if (type.TryRead(record!) is not { } content)
        {
            return found;
        }

        if (!type.IsSettled(content))
        {
            return null;
        }

        return type.ValueOf(content) is null ? found with { Presence = StatePresence.Placeholder } : found;
    }
}
