using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Storage.Expiry;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Notes;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Grain storage in the silos' own Raft groups. A write returns once a majority of its group has it on disk; a read
/// sees every write acknowledged before it. The group checks and assigns ETags when it applies a command; this class
/// only proposes commands.
/// </summary>
internal sealed partial class RaftGrainStorage(
    string name,
    RaftGrainStorageOptions options,
    GroupRouter router,
    StateSerializers serializers,
    IActivatorProvider activators,
    ProviderOutbox outbox,
    StatePacker packer,
    ILogger logger
) : IGrainStorage, IOutboxStorage
{
    private const int LargeStatePercent = 80;

    private static readonly object Unsettled = new();

    // States whose last operation was lost, and that were not read since.
    // The value is Unsettled if a read has begun to make the outcome final, and has not ended.
    private readonly ConditionalWeakTable<object, object> _doubtful = [];

    // The fence that the first of a state's lost writes with events has named.
    private readonly ConditionalWeakTable<object, StrongBox<ulong>> _lostFences = [];

    /// <summary>Keeps grains away during a restore; null where there is no catalog.</summary>
    public ClusterLedger? Ledger { get; init; }

    /// <summary>The indexes whose terms its writes carry.</summary>
    public LocalIndexes? Indexes { get; init; }

    /// <summary>Deletes overdue states; null if the provider declares no expiry.</summary>
    public StateExpiry? Expiry { get; init; }

    /// <summary>Null except in a test cluster.</summary>
    public IWriteInterceptor? Interceptor { get; init; }

    /// <inheritdoc/>
    public ProviderOutbox Outbox => outbox;

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) =>
        router.RejectEarly(grainId, stateName, isRead: true)
        ?? (
            outbox.Find(grainId, stateName) is { } staged
                ? ReadWithEventsAsync(staged, grainId, grainState, cancellationToken)
                : ReadAsync(stateName, grainId, grainState, staged: null, cancellationToken)
        );

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) =>
        outbox.Find(grainId, stateName) is { } staged
            ? StoreWithEventsAsync(staged, grainId, grainState, isClear: false, cancellationToken)
            : router.RejectEarly(grainId, stateName, isRead: false)
                ?? WriteAsync(stateName, grainId, grainState, taken: null, cancellationToken);

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) =>
        outbox.Find(grainId, stateName) is { } staged
            ? StoreWithEventsAsync(staged, grainId, grainState, isClear: true, cancellationToken)
            : router.RejectEarly(grainId, stateName, isRead: false)
                ?? ClearAsync(stateName, grainId, grainState, taken: null, cancellationToken);

    private async Task ReadWithEventsAsync<T>(
        StagedEvents staged,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        // A grain's class need not show the kind of its state.
        ProviderOutbox.RequirePersistent(DeclaredStates.KindOfStored(typeof(T)), grainId.Type, staged.StateName);
        staged.OnReading(true);
        try
        {
            await ReadAsync(staged.StateName, grainId, grainState, staged, cancellationToken);
        }
        finally
        {
            staged.OnReading(false);
        }
    }

    // The events are taken before anything can fail, so that every failure tells them whose they are.
    private async Task StoreWithEventsAsync<T>(
        StagedEvents staged,
        GrainId grainId,
        IGrainState<T> grainState,
        bool isClear,
        CancellationToken cancellationToken
    )
    {
        var isOwn = WaitingCommits.IsOwn(cancellationToken);
        if (staged.Take(isClear, isOwn) is not { } taken)
        {
            return;
        }

        try
        {
            var token = isOwn ? CancellationToken.None : cancellationToken;
            await (
                router.RejectEarly(grainId, staged.StateName, isRead: false)
                ?? (
                    taken.IsClear
                        ? ClearAsync(staged.StateName, grainId, grainState, taken, token)
                        : WriteAsync(staged.StateName, grainId, grainState, taken, token)
                )
            );
        }
        catch (Exception exception)
        {
            staged.OnFailed(taken, exception);
            throw;
        }

        staged.OnStored(taken);
    }

    /// <summary>Reads a state, and returns its record.</summary>
    internal async Task<GrainRecord?> ReadAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        StagedEvents? staged,
        CancellationToken cancellationToken
    )
    {
        var id = new StateId(stateName, grainId);
        var location = await router.LocateAsync(grainId, stateName, cancellationToken);
        Ledger?.RequireOpen();
        var expectation = Expectation.Parse(grainState.ETag);
        var found = await router.ReadAsync(location, options.ReadMode, cancellationToken);
        router.OnRead(grainId);
        if (
            staged is { FollowsLostEvents: true }
            || (
                _doubtful.TryGetValue(grainState, out var doubt)
                && (expectation.Operations.IsEmpty || doubt == Unsettled)
            )
        )
        {
            found = await SettleAsync(found, location, id, grainState, staged, cancellationToken);
        }
        else if (string.IsNullOrEmpty(grainState.ETag) && Expiry?.Find(grainId.Type, stateName) is { } expiry)
        {
            // A grain that has an ETag is active, and keeps its state.
            found = await Expiry.ExpireOnReadAsync(expiry, grainId, location, found, cancellationToken);
        }

        // A restore may have begun during the read.
        Ledger?.RequireOpen();
        T state;
        try
        {
            state = found is { Exists: true } record
                ? await DeserializeAsync<T>(record, location, id, cancellationToken)
                : CreateState<T>();
        }
        catch (Exception exception) when (IsPermanent(exception))
        {
            LogUnreadable(exception, name, id.Grain.Type, id.Name, id.Grain);
            router.OnUnreadable(id.Grain, id.Name);
            throw;
        }

        if (staged is { IsOnlyWaiting: true } && expectation.Holds(found))
        {
            staged.OnRead(isReplaced: false);
            return found;
        }

        // The three members are set together and last, so a failed read leaves the caller's state unchanged.
        grainState.State = state;
        grainState.RecordExists = found is { Exists: true };
        grainState.ETag = expectation.AfterReading(found).ToETag();
        _doubtful.Remove(grainState);
        staged?.OnRead(isReplaced: true);
        return found;
    }

    /// <summary>Says whether an operation was lost that was made with a copy of a grain's state object.</summary>
    internal void SetDoubtful(object grainState, bool isDoubtful)
    {
        if (isDoubtful)
        {
            _doubtful.AddOrUpdate(grainState, grainState);
        }
        else
        {
            _doubtful.Remove(grainState);
        }
    }

    private async Task WriteAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        TakenEvents? taken,
        CancellationToken cancellationToken
    )
    {
        var id = new StateId(stateName, grainId);
        var events = outbox.BeginWrite(grainId, stateName, taken);
        var indexes = Indexes?.Of(grainId.Type, stateName);
        var terms = indexes is null ? default : LocalIndexes.TermsOf(indexes, grainId, Selectable(id, grainState));
        var early =
            indexes is null || router.TakesLongTerms ? null : FindNewValues(indexes, Selectable(id, grainState));
        BinaryData data;
        StateSerializer writer;
        try
        {
            // The state object is the grain's own and may change while this waits, so it becomes bytes before the first
            // await.
            (writer, data) =
                grainState is GrainState<SerializedState> { State: { } bytes }
                    ? (serializers.Of(bytes.Mark), bytes.Payload)
                : serializers.Writer is { } known ? (known, known.Serialize(grainState.State))
                : await serializers.ChooseAndSerializeAsync(grainState.State, cancellationToken);
        }
        catch (CodecNotFoundException exception)
        {
            var explained = WithRemedy<T>(exception, $"{id}", name);
            LogUnserializable(explained, name, id.Grain.Type, id.Name, id.Grain);
            throw explained;
        }
        catch (Exception exception) when (IsPermanent(exception))
        {
            LogUnserializable(exception, name, id.Grain.Type, id.Name, id.Grain);
            throw;
        }

        var payload = Limited(data, id);
        var expectation = Expectation.Parse(grainState.ETag);
        var location = await router.LocateAsync(grainId, stateName, cancellationToken);
        Ledger?.RequireOpen();
        var command = GrainCommand.Write(location, OperationIds.Next(writer.Mark), expectation, payload);
        if (indexes is not null && router.TakesTerms)
        {
            LocalIndexes.RequireShort(router.TakesLongTerms ? [] : indexes, grainId, terms);
            if (early is not null && !router.TakesLongTerms)
            {
                const string Kinds = "NaN, a time that is not UTC or half a surrogate pair";
                throw early.Failed(
                    grainId,
                    $"{Kinds} {IndexGroups.NeedsLongValues}. Nothing was written.",
                    cause: null
                );
            }

            command = command with { Terms = await Indexes!.WithWriteTimeAsync(indexes, terms, cancellationToken) };
        }

        await (events?.PrepareAsync(command, cancellationToken) ?? default);
        var answer = Envelope.Suits(command)
            ? await DecideLargeAsync(command, location, id, grainState, events, cancellationToken)
            : await DecideAsync(command, location, id, grainState, events, cancellationToken);
        RequireVerdict(answer is { Verdict: GrainVerdict.Written, Record: not null }, answer, location, id);
        grainState.ETag = answer.Record?.Version.ToString();
        grainState.RecordExists = true;
    }

    private async Task<GrainAnswer> DecideLargeAsync<T>(
        GrainCommand plain,
        StateLocation location,
        StateId id,
        IGrainState<T> grainState,
        EventOperation? events,
        CancellationToken cancellationToken
    )
    {
        var answer = await SendAsync(
            events is { HasChange: true } ? new(plain) : packer.Pack(id.Grain, id.Name, plain)
        );
        return answer.Verdict is GrainVerdict.NoBase ? await SendAsync(PatchPolicy.Pack(plain, history: null)) : answer;

        async Task<GrainAnswer> SendAsync(PackedWrite write)
        {
            var decided = await DecideAsync(write.Command, location, id, grainState, events, cancellationToken);
            packer.OnAnswered(id.Grain, id.Name, plain.Payload.Length, write, decided);
            return decided;
        }
    }

    private static DeclaredIndex? FindNewValues(LocalIndex[] indexes, object? state) =>
        Array.Find(indexes, index => index.Declared.HasNewValues(state))?.Declared;

    // What selectors get: the state, or a record from which they can read it.
    private object? Selectable<T>(StateId id, IGrainState<T> grainState) =>
        grainState is GrainState<SerializedState> { State: { } bytes }
            ? new RaftStateRecord(id.Grain, id.Name, bytes.Mark, bytes.Payload.ToMemory(), "", serializers)
            : grainState.State;

    private async Task ClearAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        TakenEvents? taken,
        CancellationToken cancellationToken
    )
    {
        var id = new StateId(stateName, grainId);

        // Created first, so that a failing constructor throws before the stored state is cleared.
        var cleared = CreateState<T>();
        var events = outbox.BeginWrite(grainId, stateName, taken);
        var expectation = Expectation.Parse(grainState.ETag);
        var location = await router.LocateAsync(grainId, stateName, cancellationToken);
        Ledger?.RequireOpen();

        // After an unknown outcome, only a tombstone can tell whether the events were stored. It stays if a lost first
        // write could otherwise still apply, and store its events again.
        var mayDelete =
            options.DeleteStateOnClear && !(events is { FollowsLostEvents: true } && expectation.AcceptsAbsence);
        var deletes = mayDelete && events is not { HasAdded: true };
        var kind = deletes ? GrainCommandKind.Delete : GrainCommandKind.Clear;
        var command = new GrainCommand(kind, location, OperationIds.Next(), expectation);
        await (events?.PrepareAsync(command, cancellationToken) ?? default);
        var answer = await DecideAsync(command, location, id, grainState, events, cancellationToken);
        RequireVerdict(answer.Verdict is GrainVerdict.Cleared, answer, location, id);

        // If the clear left no record, a lost first write may still land; the next write must accept that record too.
        grainState.ETag = expectation.AfterReading(answer.Record).ToETag();
        if (mayDelete && !deletes)
        {
            await DeleteTombstoneAsync(location, id, grainState, cancellationToken);
        }

        grainState.State = taken is { ResetsState: false } ? grainState.State : cleared;
        grainState.RecordExists = false;
    }

    private async Task DeleteTombstoneAsync<T>(
        StateLocation location,
        StateId id,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var command = new GrainCommand(
                GrainCommandKind.Delete,
                location,
                OperationIds.Next(),
                Expectation.Parse(grainState.ETag)
            );
            var answer = await DecideAsync(command, location, id, grainState, events: null, cancellationToken);
            grainState.ETag = answer.Verdict is GrainVerdict.Cleared ? null : grainState.ETag;
        }
        catch (Exception exception) when (exception is OrleansException or OperationCanceledException)
        {
            // The clear is done and must be reported so. The ETag is right whether the tombstone stays or not.
        }
    }

    /// <summary>
    /// Makes a read final after an operation with unknown outcome. A caller that has restored the earlier ETag, as
    /// Orleans' transactions do, treats this read as the outcome and may report that the operation did not happen. So
    /// the record is rewritten under a new version, to which the lost operation can no longer apply. A lost operation with
    /// events needs the same, or they could be published for a change that the grain has given up.
    /// </summary>
    private async Task<GrainRecord?> SettleAsync<T>(
        GrainRecord? found,
        StateLocation location,
        StateId id,
        IGrainState<T> grainState,
        StagedEvents? staged,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var command = router.RewriteOf(location, found);
            GrainAnswer answer;
            try
            {
                answer = await router.ProposeAsync(location, command, cancellationToken);
            }
            catch (Exception exception) when (exception is not (RaftBusyException or RaftUnavailableException))
            {
                Accept(command.Operation);
                throw;
            }

            if (answer is { Verdict: GrainVerdict.Written or GrainVerdict.Cleared, Record: { } settled })
            {
                Accept(command.Operation);
                return settled with { Checksum = command.Checksum, Payload = command.Payload };
            }

            RequireVerdict(answer.Verdict is GrainVerdict.Conflict, answer, location, id);
            found = await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
        }

        // If the read fails from here on, the grain may write again. That write accepts the copy if it accepts the original.
        void Accept(OperationId copy)
        {
            if (
                found is null
                && staged is { FollowsLostEvents: true }
                && LostFenceOf(grainState) != router.FenceOf(location)
            )
            {
                return;
            }

            if (Expectation.Parse(grainState.ETag) is var known && known.Holds(found))
            {
                grainState.ETag = known.OrWrittenBy(copy, deletes: false).ToETag();
                _doubtful.AddOrUpdate(grainState, Unsettled);
                staged?.OnRewritten(copy, found?.Operation);
            }
        }
    }

    /// <summary>Proposes a command, and throws on a conflict, an unknown outcome or a failure.</summary>
    private async Task<GrainAnswer> DecideAsync<T>(
        GrainCommand command,
        StateLocation location,
        StateId id,
        IGrainState<T> grainState,
        EventOperation? events,
        CancellationToken cancellationToken,
        SlotWait? wait = null
    )
    {
        // From here on a cancellation leaves the outcome open.
        cancellationToken.ThrowIfCancellationRequested();
        GrainAnswer answer;
        var isAnswered = false;

        // After a purge, a missing record no longer shows that lost events were not stored.
        var followsLost = events is { FollowsLostEvents: true };
        if (command.Expectation.AcceptsAbsence)
        {
            command = command with { Fence = followsLost ? LostFenceOf(grainState) : router.FenceOf(location) };
        }

        try
        {
            var encoded = events?.Encode(command) ?? command.Encode();
            var bytes = await (
                Interceptor?.ProposeAsync(new(id.Grain, id.Name, location.Group, encoded), cancellationToken)
                ?? location.Group.ProposeAsync(encoded, cancellationToken)
            );
            isAnswered = true;
            answer = GrainAnswer.Decode(location.Group.Id, bytes);
        }
        catch (Exception exception) when (isAnswered || exception is not RaftException)
        {
            // Only a refusal proves that it was not applied. A cancelled wait or an unreadable answer does not.
            OnUnknown(command, grainState, events);
            LogOutcomeUnknown(exception, location.Group.Id, id.Name, id.Grain, command.Kind, command.Operation);
            if (isAnswered)
            {
                throw new OutcomeUnknownException(
                    $"{command.Kind} of state {id} was decided, and the answer can't be read: {exception.Message}",
                    exception
                );
            }

            throw;
        }

        if (answer.Verdict is GrainVerdict.NotOwned or GrainVerdict.Moved)
        {
            (var owner, wait) = await router.FollowAsync(location, answer.Verdict, wait, cancellationToken);
            return await DecideAsync(command, owner, id, grainState, events, cancellationToken, wait);
        }

        if (answer.Verdict is GrainVerdict.Fenced && !followsLost)
        {
            router.OnFenced(location, answer.Fence);
            return await DecideAsync(command, location, id, grainState, events, cancellationToken, wait);
        }

        if (answer.Verdict is GrainVerdict.OutboxFull or GrainVerdict.NoBase)
        {
            return answer.Verdict is GrainVerdict.NoBase ? answer : throw events!.Full(location.Group.Id);
        }

        _doubtful.Remove(grainState);
        return answer.Verdict is GrainVerdict.Conflict or GrainVerdict.Fenced
            ? throw Conflict(command, answer, $"{id} in group {location.Group.Id}", grainState.ETag)
            : answer;
    }

    // The state's next write must accept both the old record and this command's, or the grain would conflict with its
    // own write (docs/internals/safety.md#unknown-outcome).
    private void OnUnknown<T>(in GrainCommand command, IGrainState<T> grainState, EventOperation? events)
    {
        if (events is { FollowsLostEvents: false })
        {
            _lostFences.AddOrUpdate(grainState, new(command.Fence));
        }

        events?.OnUnknown(command.Operation);
        _doubtful.AddOrUpdate(grainState, grainState);

        // The record of a clear may be purged. If it has had events, only that record allows a further write.
        var deletes = command.Kind is not GrainCommandKind.Write && events is not { HasAdded: true };
        grainState.ETag = command.Expectation.OrWrittenBy(command.Operation, deletes).ToETag();
    }

    private ulong LostFenceOf(object grainState) =>
        _lostFences.TryGetValue(grainState, out var fence) ? fence.Value : 0;

    private static InconsistentStateException Conflict(
        in GrainCommand command,
        in GrainAnswer answer,
        string state,
        string? etag
    ) =>
        new(
            answer.Verdict is GrainVerdict.Fenced
                ? $"{command.Kind} of state {state}: an earlier write with events has an unknown outcome, and its record "
                    + "may have been cleared and purged since. Read the state again."
                : $"{command.Kind} of state {state}: expected {command.Expectation.ToETag() ?? "no record"}, found "
                    + $"{answer.Record?.ToString() ?? "no record"}. Somebody else changed the state; read it again.",
            Expectation.Of(answer.Record).ToETag(),
            etag
        );

    // Failures that no retry fixes are logged as well as thrown: Orleans' event sourcing catches every failure of the
    // storage and keeps retrying, so the grain would hang without a message.
    private static bool IsPermanent(Exception exception) =>
        exception
            is not (OperationCanceledException or TimeoutException or RaftUnavailableException or RaftBusyException);

    private ReadOnlyMemory<byte> Limited(BinaryData payload, StateId id)
    {
        var bytes = payload.ToMemory();
        var limit = options.MaxStateSize;
        if (bytes.Length > limit)
        {
            LogTooLarge(name, id.Grain.Type, id.Name, id.Grain, bytes.Length, limit);
            throw new RaftException(
                $"State {id} is {bytes.Length} bytes serialized; provider '{name}' takes up to "
                    + $"{nameof(RaftGrainStorageOptions.MaxStateSize)} = {limit}. Nothing was written."
            );
        }

        var percent = 100L * bytes.Length / limit;
        if (percent >= LargeStatePercent)
        {
            LogLarge(name, id.Grain.Type, id.Name, id.Grain, bytes.Length, percent, limit);
        }

        return bytes;
    }

    /// <summary>The error of the binary serializer about a class without attributes, with the state and the remedy.</summary>
    internal static CodecNotFoundException WithRemedy<T>(
        CodecNotFoundException exception,
        string state,
        string provider
    ) =>
        new(
            $"State {state} can't be stored by provider '{provider}': {exception.Message} Put "
                + $"[GenerateSerializer] on {typeof(T)} and on the types of its members, and [Id(…)] on the members; or let "
                + $"the provider write JSON, by {nameof(RaftGrainStorageOptions)}."
                + $"{nameof(RaftGrainStorageOptions.GrainStorageSerializer)}. Nothing was written."
        );

    private async ValueTask<T> DeserializeAsync<T>(
        GrainRecord record,
        StateLocation location,
        StateId id,
        CancellationToken cancellationToken
    )
    {
        if (record.Open(out var plain) is { } damage)
        {
            throw new RaftException(
                $"State {id} in group {location.Group.Id}, version {record.Version}, "
                    + $"{record.Payload.Length} bytes: {damage}."
            );
        }

        packer.OnRead(id.Grain, id.Name, record, plain);
        var mark = plain.Serializer;
        var serializer = mark.IsNone
            ? await serializers.OfUnmarkedAsync(location, plain.Bytes, options.ReadMode, cancellationToken)
            : serializers.Of(mark);
        var state = serializer.Serializer.Deserialize<T>(new BinaryData(plain.Bytes)) ?? CreateState<T>();
        if (mark.IsNone)
        {
            serializers.Confirm(serializer, location);
        }

        return state;
    }

    private T CreateState<T>() => activators.GetActivator<T>().Create();

    private static void RequireVerdict(bool isExpected, in GrainAnswer answer, StateLocation location, StateId id)
    {
        if (!isExpected)
        {
            throw new RaftException(
                $"State {id}: group {location.Group.Id} answered {answer.Verdict}. "
                    + "Do all silos run the same release, and is the group this provider's?"
            );
        }
    }

    [LoggerMessage(
        EventId = 1,
        Level = LogLevel.Warning,
        Message = "{Group}: the outcome of {Kind} {Operation} of state '{State}' of grain {Grain} is unknown; its "
            + "next write accepts either predecessor"
    )]
    private partial void LogOutcomeUnknown(
        Exception exception,
        RaftGroupId group,
        string state,
        GrainId grain,
        GrainCommandKind kind,
        OperationId operation
    );

    [LoggerMessage(
        EventId = 6,
        Level = LogLevel.Warning,
        Message = "Raft grain storage '{Name}', grain type {GrainType}: state '{State}' of grain {Grain} is {Bytes} "
            + "bytes, {Percent} % of MaxStateSize = {Limit}. Writes beyond that limit are rejected. Make the state "
            + "smaller, or raise RaftGrainStorageOptions.MaxStateSize."
    )]
    private partial void LogLarge(
        string name,
        GrainType grainType,
        string state,
        GrainId grain,
        int bytes,
        long percent,
        int limit
    );

    [LoggerMessage(
        EventId = 7,
        Level = LogLevel.Error,
        Message = "Raft grain storage '{Name}', grain type {GrainType}: a write of state '{State}' of grain {Grain} "
            + "was rejected, because its {Bytes} bytes exceed MaxStateSize = {Limit}. An event-sourced grain retries "
            + "such a write for ever, and its calls hang. Make the state smaller, or raise "
            + "RaftGrainStorageOptions.MaxStateSize."
    )]
    private partial void LogTooLarge(
        string name,
        GrainType grainType,
        string state,
        GrainId grain,
        int bytes,
        int limit
    );

    [LoggerMessage(
        EventId = 8,
        Level = LogLevel.Error,
        Message = "Raft grain storage '{Name}', grain type {GrainType}: state '{State}' of grain {Grain} cannot be "
            + "serialized, so it was not written."
    )]
    private partial void LogUnserializable(
        Exception exception,
        string name,
        GrainType grainType,
        string state,
        GrainId grain
    );

    [LoggerMessage(
        EventId = 9,
        Level = LogLevel.Error,
        Message = "Raft grain storage '{Name}', grain type {GrainType}: state '{State}' of grain {Grain} cannot be "
            + "deserialized."
    )]
    private partial void LogUnreadable(
        Exception exception,
        string name,
        GrainType grainType,
        string state,
        GrainId grain
    );

    /// <summary>A grain's state as errors name it.</summary>
    private readonly record struct StateId(string Name, GrainId Grain)
    {
        public override string ToString() => $"'{Name}' of grain {Grain}";
    }
}
