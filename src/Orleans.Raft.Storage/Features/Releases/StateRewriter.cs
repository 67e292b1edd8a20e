using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Writes the stored states of one kind again with the provider's present serializer, while their grains run
/// (docs/safety/states.md#rewritten-states). Each is read back first, and replaces only the version that was read.
/// </summary>
internal sealed class StateRewriter(
    string provider,
    ReleaseSamples release,
    GroupRouter router,
    StateSerializers serializers,
    ICollection<string> transient,
    int maxStateSize
)
{
    private readonly StateRecords _records = new(router, serializers);

    /// <summary>Rewrites the states that another serializer has written.</summary>
    public async Task<RaftImportProgress> RewriteAsync(
        GrainType grainType,
        string stateName,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        var state = release.States.FirstOrDefault(one => one.GrainType == grainType && one.StateName == stateName)
            ?? throw new ArgumentException(
                $"No grain class of this silo shows a state '{stateName}' of the grain type '{grainType}' in '{provider}'. It has: "
                    + $"{string.Join(", ", release.States.Select(static one => $"'{one.StateName}' of '{one.GrainType}'"))}."
            );
        var writer = await serializers.ChooseAsync(cancellationToken);
        var listed = new HistoryStore(router).ListAsync(state, RaftReadOptions.Linearizable, cancellationToken);
        return await ImportRun.RunAsync(
            listed,
            (item, stopping) => RewriteAsync(state, item, writer, stopping),
            progress,
            cancellationToken
        );
    }

    private async Task<ImportOutcome> RewriteAsync(
        DeclaredKind state,
        KeyedRecord item,
        StateSerializer writer,
        CancellationToken cancellationToken
    )
    {
        const RaftReadOptions Current = RaftReadOptions.Linearizable;
        Records.RecordKey.TryParse(item.Key.Span, out var grain, out _);
        var id = new RaftStateId(grain, state.StateName);
        var location = await router.LocateAsync(grain, state.StateName, cancellationToken);
        GrainRecord? found = item.Record;
        for (var attempt = 1; found is { Exists: true } record && record.Serializer != writer.SerializerId; attempt++)
        {
            var stored = (
                await _records.ToRecordAsync(location.Group.Id, new(item.Key, record), Current, cancellationToken)
            )!;
            var operation = OperationId.RewriteOf(record.Version, writer.SerializerId);
            var command = GrainCommand.Write(
                location,
                operation,
                WritePrecondition.Exactly(record.Version),
                Convert(state, stored, writer)
            );
            var answer = await router.ProposeAsync(
                location,
                router.Pack(command) with
                {
                    KeepsIndexKeys = true,
                },
                cancellationToken
            );
            if (answer.Result is GrainResult.Written)
            {
                return ImportOutcome.Written;
            }

            answer.Require(answer.Result is GrainResult.Conflict, id, location);
            found =
                attempt < ImportRun.MaxAttempts
                    ? await router.ReadAsync(location, Current, cancellationToken)
                    : throw new RaftException(
                        $"State {id} keeps being written with another serializer. Deploy the new one to all silos first."
                    );
        }

        return ImportOutcome.Kept;
    }

    private byte[] Convert(DeclaredKind state, RaftStateRecord stored, StateSerializer writer)
    {
        var id = new RaftStateId(stored.GrainId, stored.StateName);
        var source = TypedSerializer.For(state.Stored, serializers.Of(stored.SerializerId).Serializer);
        var target = TypedSerializer.For(state.Stored, writer.Serializer);
        byte[] payload;
        SortedDictionary<string, string> changed;
        try
        {
            // The original is read twice, since the new serializer may fill lazy members of the object that it writes.
            payload = target.Write(source.Read(stored.Payload.ToArray()));
            changed = StateComparison.FindChanged(
                source.Read(stored.Payload),
                target.Read(payload.ToArray()),
                transient
            );
        }
        catch (Exception exception)
        {
            throw new RaftException(
                $"State {id} was not rewritten, because {writer.SerializerId} can't write it and read it back: {exception.Message}",
                exception
            );
        }

        return changed.Count > 0
                ? throw new RaftException(
                    $"State {id} was not rewritten, because {writer.SerializerId} would lose or change {string.Join(", ", changed.Keys)}. Make it "
                        + "store that. If a member is not meant to be stored, add its name to RaftGrainStorageOptions.TransientMembers."
                )
            : payload.Length > maxStateSize
                ? throw new RaftException(
                    $"State {id} was not rewritten, because it would have {payload.Length} bytes. Raise RaftGrainStorageOptions.MaxStateSize."
                )
            : payload;
    }
}
