using System.Diagnostics.CodeAnalysis;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Orleans.Storage;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// The stored record of one participant. Each call but <see cref="LoadAsync"/> succeeds only if the record is as this
/// object has last seen it, and otherwise throws <see cref="InconsistentStateException"/>. A write that may have been
/// applied throws <see cref="OutcomeUnknownException"/>. After any other error, the record is unchanged.
/// </summary>
/// <param name="id">The state.</param>
/// <param name="storage">Its provider.</param>
/// <param name="router">Reaches its group.</param>
internal sealed class ParticipantRecord<T>(RaftStateId id, IGrainStorage storage, GroupRouter router)
    where T : class, new()
{
    private readonly Holder _state = new();

    // Null if the state may be in another storage, as during a move. Then a write serves for everything.
    private readonly IStateOperations? _direct = IStateOperations.Of(storage);

    public RaftStateId Id => id;

    /// <summary>Whether a write of the same content would show, in the change feed or in an expiry.</summary>
    public bool DoWritesShow { get; init; } = true;

    public async Task<TransactionalStateRecord<T>> LoadAsync()
    {
        await storage.ReadStateAsync(id.StateName, id.GrainId, _state);
        if (!_state.RecordExists)
        {
            _state.State = TransactionalClass<T>.Create(null, 0);
        }

        _state.IsPlaceholder = !TransactionalClass<T>.HasHadValue(_state.State) && !await HasTombstoneAsync();
        return _state.State;
    }

    /// <summary>Stores a record, and publishes events with it.</summary>
    public Task WriteAsync(TransactionalStateRecord<T> stored, StagedEvent[] events, WriteOrigin origin) =>
        StoreAsync(async () =>
        {
            var attachment = AttachmentOf(stored, events, origin);
            _state.State = stored;
            if (!_state.IsPlaceholder)
            {
                TransactionalClass<T>.RecordClear(stored);
            }

            if (_direct is null)
            {
                await storage.WriteStateAsync(id.StateName, id.GrainId, _state);
            }
            else if (TransactionalClass<T>.IsEmpty(stored))
            {
                await _direct.ClearAsync(id, _state, attachment, default);
            }
            else
            {
                await _direct.WriteAsync(id, _state, attachment, default);
            }

            // A clear has put a new object there, which would count as a value.
            _state.State = stored;
            _state.IsPlaceholder &= !TransactionalClass<T>.HasHadValue(stored);
        });

    /// <summary>
    /// Gives the record a new version, without a change for the state feed, and without renewing its expiry.
    /// </summary>
    public Task RewriteAsync() =>
        _direct is null || !DoWritesShow
            ? WriteAsync(_state.State, [], default)
            : StoreAsync(async () =>
            {
                var location = await router.LocateAsync(id.GrainId, id.StateName, default);
                var command = GroupRouter.RewriteOf(location, await ReadUnchangedAsync(location));
                var answer = await router.ProposeAsync(location, command, default);
                _state.ETag = answer is { Result: GrainResult.Written or GrainResult.Cleared, Record: { } rewritten }
                    ? WritePrecondition.Of(rewritten).ToETag()
                    : throw Changed();
            });

    /// <summary>Only checks the record.</summary>
    public async Task CheckAsync()
    {
        if (_direct is null)
        {
            await RewriteAsync();
            return;
        }

        await ReadUnchangedAsync(await router.LocateAsync(id.GrainId, id.StateName, default));
    }

    /// <summary>Checks the record, or rewrites it while the managers of an earlier release may be running.</summary>
    public async Task ConfirmReadAsync()
    {
        var mayCheck =
            _direct is not null
            && (await router.OwnersAsync(default)).Family.Catalog.FeatureLevel >= FeatureLevels.CheckedReads;
        if (mayCheck)
        {
            await CheckAsync();
        }
        else
        {
            await RewriteAsync();
        }
    }

    private async Task<GrainRecord?> ReadUnchangedAsync(StateLocation location)
    {
        var found = await router.ReadAsync(location, RaftReadOptions.Linearizable, default);
        return WritePrecondition.Parse(_state.ETag).Holds(found) ? found : throw Changed();
    }

    // Whether the state was loaded from the tombstone of a clear. If the record has changed since, no write succeeds.
    private async Task<bool> HasTombstoneAsync()
    {
        if (_direct is null || _state.RecordExists || string.IsNullOrEmpty(_state.ETag))
        {
            return false;
        }

        var location = await router.LocateAsync(id.GrainId, id.StateName, default);
        return await router.ReadAsync(location, RaftReadOptions.Linearizable, default) is { IsPlaceholder: false };
    }

    // The change feed gets the changes of the committed value, and none of the writes between them.
    private EventOperation? AttachmentOf(TransactionalStateRecord<T> stored, StagedEvent[] events, WriteOrigin origin)
    {
        var isChange = stored.CommittedSequenceId != _state.State.CommittedSequenceId;
        var showsAsItIs =
            TransactionalClass<T>.CommittedOf(stored) is not null || TransactionalClass<T>.IsEmpty(stored);
        var hasFeed = OutboxAttachments.OutboxOf(storage)?.Options.ChangeFeedProvider is not null;
        if (hasFeed && !(isChange && showsAsItIs))
        {
            return OutboxOf().BeginQuietWrite(id, events, origin, publishesClear: isChange);
        }

        return events is [] ? null : OutboxOf().BeginWrite(id, events, origin);
    }

    private InconsistentStateException Changed() => new($"Another activation or process has changed the state {id}.");

    private ProviderOutbox OutboxOf() =>
        OutboxAttachments.OutboxOf(storage)
        ?? throw new RaftException(
            $"The state {id} has events of a transaction, which cannot be published while its provider declares a move."
        );

    private async Task StoreAsync(Func<Task> store)
    {
        var before = _state.State;
        var etag = _state.ETag;
        try
        {
            await store();
        }
        catch (Exception exception)
        {
            // With the former ETag, the next read makes the outcome final.
            var isInDoubt = WriteOutcome.IsUnknown(exception, _direct is null ? null : _state.ETag != etag);
            _state.State = before;
            _state.ETag = etag;
            if (isInDoubt && exception is not OutcomeUnknownException)
            {
                throw new OutcomeUnknownException(
                    $"The state {id} may have been written: {exception.Message}",
                    exception
                );
            }

            throw;
        }
    }

    private sealed class Holder : IGrainState<TransactionalStateRecord<T>>, IPlaceholderSource
    {
        [AllowNull]
        public TransactionalStateRecord<T> State { get; set; } = new();

        public string? ETag { get; set; }

        public bool RecordExists { get; set; }

        public bool IsPlaceholder { get; set; }
    }
}
