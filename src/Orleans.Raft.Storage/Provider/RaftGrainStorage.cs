using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Grain storage in the Raft groups of the silos themselves. A write returns once a majority of its group has it on
/// disk; a read sees every write acknowledged before it. ETags are decided by the group when the command is applied, so
/// what this class knows of a state is only ever a proposal.
/// </summary>
internal sealed partial class RaftGrainStorage : IGrainStorage
{
    private readonly string _name;
    private readonly RaftGrainStorageOptions _options;
    private readonly GroupRouter _router;
    private readonly StateSerializers _serializers;
    private readonly IActivatorProvider _activators;
    private readonly ILogger _logger;

    // States whose last operation was lost, and that were not read since.
    private readonly ConditionalWeakTable<object, object> _doubtful = [];

    public RaftGrainStorage(
        string name,
        RaftGrainStorageOptions options,
        GroupRouter router,
        StateSerializers serializers,
        IActivatorProvider activators,
        ILogger<RaftGrainStorage> logger
    )
    {
        (_name, _options, _router, _serializers) = (name, options, router, serializers);
        (_activators, _logger) = (activators, logger);
    }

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
    public async Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        var location = await _router.LocateAsync(grainId, stateName, cancellationToken);
        var expectation = Expectation.Parse(grainState.ETag);
        var found = await _router.ReadAsync(location, _options.ReadMode, cancellationToken);
        if (expectation.Operations.IsEmpty && _doubtful.TryGetValue(grainState, out _))
        {
            found = await SettleAsync(found, location, stateName, grainId, cancellationToken);
        }

        var state = found is { Exists: true } record
            ? await DeserializeAsync<T>(record, location, stateName, grainId, cancellationToken)
            : CreateState<T>();

        // All three together and only now: a read that fails leaves the caller's state as it was.
        grainState.State = state;
        grainState.RecordExists = found is { Exists: true };
        grainState.ETag = expectation.AfterReading(found).ToETag();
        _doubtful.Remove(grainState);
    }

    /// <inheritdoc/>
    public async Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        // The state object is the grain's own and may change while this waits, so it becomes bytes before the first
        // await.
        var (serializer, payload) = _serializers.Writer is { } writer
            ? (writer.Mark, Serialize(writer, stateName, grainId, grainState.State))
            : await ChooseAndSerializeAsync(stateName, grainId, grainState.State, cancellationToken);
        var expectation = Expectation.Parse(grainState.ETag);
        var location = await _router.LocateAsync(grainId, stateName, cancellationToken);
        var command = new GrainCommand(
            GrainCommandKind.Write,
            location.Slot,
            location.Groups,
            OperationIds.Next(serializer),
            expectation,
            location.Key,
            GrainCommand.ChecksumOf(payload.Span),
            payload
        );
        var answer = await DecideAsync(command, location, stateName, grainId, grainState, cancellationToken);
        RequireVerdict(
            answer is { Verdict: GrainVerdict.Written, Record: not null },
            answer,
            location,
            stateName,
            grainId
        );
        grainState.ETag = answer.Record?.Version.ToString();
        grainState.RecordExists = true;
    }

    /// <inheritdoc/>
    public async Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        // Made first: what fails here must fail before the state is cleared.
        var cleared = CreateState<T>();
        var expectation = Expectation.Parse(grainState.ETag);
        var location = await _router.LocateAsync(grainId, stateName, cancellationToken);
        var command = new GrainCommand(
            _options.DeleteStateOnClear ? GrainCommandKind.Delete : GrainCommandKind.Clear,
            location.Slot,
            location.Groups,
            OperationIds.Next(),
            expectation,
            location.Key,
            Checksum: 0,
            Payload: default
        );
        var answer = await DecideAsync(command, location, stateName, grainId, grainState, cancellationToken);
        RequireVerdict(answer.Verdict is GrainVerdict.Cleared, answer, location, stateName, grainId);
        grainState.State = cleared;

        // Where a clear leaves nothing, a lost creation may still come after it; the next write accepts that, too.
        grainState.ETag = expectation.AfterReading(answer.Record).ToETag();
        grainState.RecordExists = false;
    }

    /// <summary>
    /// A caller that has restored the ETag from before a lost operation takes what is read now for its outcome, as
    /// Orleans' transactions do: they report to others that it was not done. So what was found gets a new version, on
    /// top of which the lost one can't be done any more.
    /// </summary>
    private async Task<GrainRecord?> SettleAsync(
        GrainRecord? found,
        StateLocation location,
        string stateName,
        GrainId grainId,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var command = new GrainCommand(
                found is { Exists: true } ? GrainCommandKind.Write : GrainCommandKind.Clear,
                location.Slot,
                location.Groups,
                OperationIds.Next(found?.Operation.Serializer ?? default),
                found is { } present ? Expectation.Exactly(present.Version) : Expectation.Absent,
                location.Key,
                found?.Checksum ?? 0,
                found?.Payload ?? default
            );
            var answer = await _router.ProposeAsync(location, command, cancellationToken);
            if (answer is { Verdict: GrainVerdict.Written or GrainVerdict.Cleared, Record: { } settled })
            {
                return settled with { Checksum = command.Checksum, Payload = command.Payload };
            }

            RequireVerdict(answer.Verdict is GrainVerdict.Conflict, answer, location, stateName, grainId);
            found = await _router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
        }
    }

    /// <summary>
    /// Proposes a command and turns what can go wrong into what the caller must know: a conflict, an unknown outcome,
    /// or a failure.
    /// </summary>
    private async Task<GrainAnswer> DecideAsync<T>(
        GrainCommand command,
        StateLocation location,
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken,
        int moves = 0
    )
    {
        // From here on a cancellation leaves the outcome open.
        cancellationToken.ThrowIfCancellationRequested();
        GrainAnswer answer;
        var isAnswered = false;
        try
        {
            var bytes = await location.Group.ProposeAsync(command.Encode(), cancellationToken);
            isAnswered = true;
            answer = GrainAnswer.Decode(location.Group.Id, bytes);
        }
        catch (Exception exception) when (isAnswered || exception is not RaftException)
        {
            // Anything but a definite refusal, a cancelled wait and an answer that can't be read included, leaves open
            // whether the command was applied. The state's next write must be accepted on top of either predecessor, or
            // it would get a conflict with itself (docs/safety.md#unknown-outcome).
            _doubtful.AddOrUpdate(grainState, grainState);
            grainState.ETag = command
                .Expectation.OrWrittenBy(command.Operation, command.Kind is GrainCommandKind.Delete)
                .ToETag();
            LogOutcomeUnknown(
                _logger,
                exception,
                location.Group.Id,
                stateName,
                grainId,
                command.Kind,
                command.Operation
            );
            if (isAnswered)
            {
                throw new OutcomeUnknownException(
                    $"{command.Kind} of state '{stateName}' of grain {grainId} was decided, and the answer can't be "
                        + $"read: {exception.Message}",
                    exception
                );
            }

            throw;
        }

        if (answer.Verdict is GrainVerdict.NotOwned)
        {
            var owner = await _router.FollowAsync(location, answer.Verdict, moves, cancellationToken);
            return await DecideAsync(command, owner, stateName, grainId, grainState, cancellationToken, moves + 1);
        }

        _doubtful.Remove(grainState);
        return answer.Verdict is GrainVerdict.Conflict
            ? throw new InconsistentStateException(
                $"{command.Kind} of state '{stateName}' of grain {grainId} in group {location.Group.Id}: expected "
                    + $"{command.Expectation.ToETag() ?? "no record"}, found "
                    + $"{answer.Record?.ToString() ?? "no record"}. Somebody else changed the state; read it again.",
                answer.Record?.Version.ToString(),
                grainState.ETag
            )
            : answer;
    }

    private ReadOnlyMemory<byte> Serialize<T>(StateSerializer serializer, string stateName, GrainId grainId, T state)
    {
        try
        {
            return Limited(serializer.Serializer.Serialize(state), stateName, grainId);
        }
        catch (CodecNotFoundException exception)
        {
            throw WithRemedy<T>(exception, stateName, grainId);
        }
    }

    // Only a provider's first write in a silo comes here, and only where the silo's serializer was chosen.
    private async Task<(SerializerMark Serializer, ReadOnlyMemory<byte> Payload)> ChooseAndSerializeAsync<T>(
        string stateName,
        GrainId grainId,
        T state,
        CancellationToken cancellationToken
    )
    {
        var draft = _serializers.Draft(state);
        var writer = await _serializers.ChooseAsync(cancellationToken);
        try
        {
            return (writer.Mark, Limited(draft(writer), stateName, grainId));
        }
        catch (CodecNotFoundException exception)
        {
            throw WithRemedy<T>(exception, stateName, grainId);
        }
    }

    private ReadOnlyMemory<byte> Limited(BinaryData payload, string stateName, GrainId grainId) =>
        payload.ToMemory() is var bytes && bytes.Length <= _options.MaxStateSize
            ? bytes
            : throw new RaftException(
                $"State '{stateName}' of grain {grainId} is {bytes.Length} bytes serialized; provider '{_name}' "
                    + $"takes up to "
                    + $"{nameof(RaftGrainStorageOptions.MaxStateSize)} = {_options.MaxStateSize}. Nothing was written."
            );

    private CodecNotFoundException WithRemedy<T>(CodecNotFoundException exception, string stateName, GrainId grainId) =>
        new(
            $"State '{stateName}' of grain {grainId} can't be stored by provider '{_name}': {exception.Message} Put "
                + $"[GenerateSerializer] on {typeof(T)} and on the types of its members, and [Id(…)] on the members; or let "
                + $"the provider write JSON, by {nameof(RaftGrainStorageOptions)}."
                + $"{nameof(RaftGrainStorageOptions.GrainStorageSerializer)}. Nothing was written."
        );

    private async ValueTask<T> DeserializeAsync<T>(
        GrainRecord record,
        StateLocation location,
        string stateName,
        GrainId grainId,
        CancellationToken cancellationToken
    )
    {
        if (record.Damage is { } damage)
        {
            throw new RaftException(
                $"State '{stateName}' of grain {grainId} in group {location.Group.Id}, version {record.Version}, "
                    + $"{record.Payload.Length} bytes: {damage}."
            );
        }

        var mark = record.Operation.Serializer;
        var serializer = mark.IsNone
            ? await _serializers.OfUnmarkedAsync(location, record.Payload, _options.ReadMode, cancellationToken)
            : _serializers.Of(mark);
        var state = serializer.Serializer.Deserialize<T>(new BinaryData(record.Payload)) ?? CreateState<T>();
        if (mark.IsNone)
        {
            _serializers.Confirm(serializer, location);
        }

        return state;
    }

    private T CreateState<T>() => _activators.GetActivator<T>().Create();

    private static void RequireVerdict(
        bool isExpected,
        in GrainAnswer answer,
        StateLocation location,
        string stateName,
        GrainId grainId
    )
    {
        if (!isExpected)
        {
            throw new RaftException(
                $"State '{stateName}' of grain {grainId}: group {location.Group.Id} answered {answer.Verdict}. "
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
    private static partial void LogOutcomeUnknown(
        ILogger logger,
        Exception exception,
        RaftGroupId group,
        string state,
        GrainId grain,
        GrainCommandKind kind,
        OperationId operation
    );
}
