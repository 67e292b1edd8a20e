using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Writes the stored states of one kind again with the present serializer and version of their class, while their
/// grains run (docs/safety/states.md#rewritten-states). Each is read back first, and replaces only the version that was
/// read.
/// </summary>
internal sealed class StateRewriter(Release release, GroupRouter router, PayloadGuard guard, int maxStateSize)
{
    private readonly StateRecords _records = new(router, release.Serializers);

    /// <summary>Rewrites the states that another serializer has written, or that are of another version.</summary>
    public async Task<RaftImportProgress> RewriteAsync(
        GrainType grainType,
        string stateName,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        var state = release.Kinds.FirstOrDefault(one => one.GrainType == grainType && one.StateName == stateName)
            ?? throw new ArgumentException(
                $"No grain class of this silo shows a state '{stateName}' of the grain type '{grainType}' in "
                    + $"'{release.Provider}'. It has: "
                    + $"{string.Join(", ", release.Kinds.Select(static one => $"'{one.StateName}' of '{one.GrainType}'"))}."
            );
        var writer = (await release.Serializers.ChooseAsync(cancellationToken)).For(state.Stored);
        var listed = new HistoryStore(router).ListAsync(state.Name, RaftReadOptions.Linearizable, cancellationToken);
        return await ImportRun.RunAsync(
            listed,
            (item, stopping) => RewriteAsync(state, item, writer, stopping),
            progress,
            cancellationToken
        );
    }

    /// <summary>What the application may remove once all states of a kind are rewritten; null for nothing.</summary>
    public string? FindObsolete(GrainType grainType, string stateName)
    {
        var conversions = release.Serializers.Conversions;
        var stored = release.Kinds.First(one => one.GrainType == grainType && one.StateName == stateName).Stored;
        string[] classes =
        [
            .. conversions
                .VersionsOf(stored)
                .Skip(1)
                .Select(one => StateShapes.NameOf(StateVersions.ClassIn(conversions.ClassOf(stored, one)!))),
        ];
        if (classes is [])
        {
            return null;
        }

        if (conversions.WrittenVersionOf(stored) != StateVersions.Of(stored))
        {
            return $"They are stored as {classes[0]}, because the conversion has a way back.";
        }

        return $"If all silos run this release, {string.Join(" and ", classes)} and the conversion can go. Only "
            + "older backups still need them.";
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
            await guard.CheckReadAsync(
                id,
                state.Stored,
                new(stored.SerializerId, record.Operation.Layout, stored.Payload),
                cancellationToken
            );
            var (payload, _) = await guard.AdmitAsync(
                id,
                state.Stored,
                location,
                writer.SerializerId,
                Convert(state, stored, writer),
                cancellationToken
            );
            var operation = OperationId.RewriteOf(record.Version, writer.SerializerId);
            var command = GrainCommand.Write(location, operation, WritePrecondition.Exactly(record.Version), payload);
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
            if (attempt >= ImportRun.MaxAttempts)
            {
                throw new RaftException(
                    $"State {id} keeps being written with another serializer or version. Deploy this "
                        + "release to all silos first."
                );
            }

            found = await router.ReadAsync(location, Current, cancellationToken);
        }

        return ImportOutcome.Kept;
    }

    private byte[] Convert(DeclaredKind state, RaftStateRecord stored, StateSerializer writer)
    {
        var id = new RaftStateId(stored.GrainId, stored.StateName);
        var source = TypedSerializer.For(state.Stored, release.Serializers.Of(stored.SerializerId));
        var target = TypedSerializer.For(state.Stored, writer);
        byte[] payload;
        SortedDictionary<string, string> changed;
        try
        {
            // The original is read twice, since the new serializer may fill lazy members of the object that it writes.
            payload = target.Write(source.Read(stored.Payload.ToArray()));
            changed = StateComparison.FindChanged(
                source.Read(stored.Payload),
                target.Read(payload.ToArray()),
                release.Options.TransientMembers
            );
        }
        catch (Exception exception)
        {
            throw new RaftException(
                $"State {id} was not rewritten, because {writer.SerializerId} can't write it and read it "
                    + $"back: {exception.Message}",
                exception
            );
        }

        if (changed.Count > 0)
        {
            throw new RaftException(
                $"State {id} was not rewritten, because {writer.SerializerId} would lose or change "
                    + $"{string.Join(", ", changed.Keys)}. Make it store that. If a member is not meant to be "
                    + "stored, add its name to RaftGrainStorageOptions.TransientMembers."
            );
        }

        if (payload.Length > maxStateSize)
        {
            throw new RaftException(
                $"State {id} was not rewritten, because it would have {payload.Length} bytes. Raise "
                    + "RaftGrainStorageOptions.MaxStateSize."
            );
        }

        return payload;
    }
}
