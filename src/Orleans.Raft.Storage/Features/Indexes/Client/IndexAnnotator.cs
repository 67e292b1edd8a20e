using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Runs the selectors of a state's indexes when it is written, and adds their results to the command.</summary>
internal sealed class IndexAnnotator(LocalIndexes local, GroupRouter router, StateSerializers serializers)
    : IWriteAnnotator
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
        return new Annotation(local, router, indexes, id.GrainId)
        {
            IndexKeys = LocalIndexes.IndexKeysOf(indexes, id.GrainId, selectable),
            WithNewValues = router.TakesLongIndexKeys ? null : FindNewValues(indexes, selectable),
        };
    }

    private static DeclaredIndex? FindNewValues(LocalIndex[] indexes, object? state) =>
        Array.Find(indexes, index => index.Declared.HasNewValues(state))?.Declared;

    private sealed class Annotation(LocalIndexes local, GroupRouter router, LocalIndex[] indexes, GrainId grain)
        : IWriteAnnotation
    {
        public ReadOnlyMemory<byte> IndexKeys { get; init; }

        /// <summary>An index with a value that silos of 0.3.0 reject, while such silos may run.</summary>
        public DeclaredIndex? WithNewValues { get; init; }

        public async ValueTask<GrainCommand> AddToAsync(GrainCommand command, CancellationToken cancellationToken)
        {
            if (!router.TakesIndexKeys)
            {
                return command;
            }

            LocalIndexes.RequireShort(router.TakesLongIndexKeys ? [] : indexes, grain, IndexKeys);
            if (WithNewValues is { } index && !router.TakesLongIndexKeys)
            {
                const string Kinds = "NaN, a time that is not UTC or half a surrogate pair";
                throw index.Failed(grain, $"{Kinds} {IndexGroups.NeedsLongValues}. Nothing was written.", cause: null);
            }

            return command with
            {
                IndexKeys = await local.WithWriteTimeAsync(indexes, IndexKeys, cancellationToken),
            };
        }
    }
}
