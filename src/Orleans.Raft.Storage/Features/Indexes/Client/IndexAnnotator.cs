using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Runs the selectors of a state's indexes when it is written, and adds their results to the command.</summary>
internal sealed class IndexAnnotator(LocalIndexes local, StateSerializers serializers) : IWriteAnnotator
{
    /// <inheritdoc/>
    public IWriteAnnotation? Annotate<T>(RaftStateId id, IGrainState<T> state)
    {
        if (local.Of(id.GrainId.Type, id.StateName) is not { } indexes)
        {
            return null;
        }

        object? selectable = state is GrainState<SerializedState> { State: { } bytes }
            ? new RaftStateRecord(
                id.GrainId,
                id.StateName,
                bytes.SerializerId,
                bytes.Payload.ToMemory(),
                "",
                serializers
            )
            : state.State;
        return new Annotation(local, indexes, LocalIndexes.IndexKeysOf(indexes, id.GrainId, selectable));
    }

    private sealed class Annotation(LocalIndexes local, LocalIndex[] indexes, ReadOnlyMemory<byte> indexKeys)
        : IWriteAnnotation
    {
        public async ValueTask<GrainCommand> AddToAsync(GrainCommand command, CancellationToken cancellationToken) =>
            command with
            {
                IndexKeys = await local.WithWriteTimeAsync(indexes, indexKeys, cancellationToken),
            };
    }
}
