using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Migration;

/// <summary>A state as the other storage has it.</summary>
internal sealed record NonRaftState(object? State, string? ETag, bool Exists)
{
    /// <summary>Whether the storage has a row for it. A cleared state may have one.</summary>
    public bool HasETag => !string.IsNullOrEmpty(ETag);
}

/// <summary>The generic calls that a move makes for the states of one class, for code that knows only their ids.</summary>
internal abstract class StateClass
{
    public abstract Type Type { get; }

    public static StateClass Of<T>() => Typed<T>.Instance;

    public static StateClass Of(Type type) =>
        (StateClass)Activator.CreateInstance(typeof(Typed<>).MakeGenericType(type))!;

    public abstract Task<NonRaftState> ReadAsync(
        NonRaftStorage other,
        RaftStateId id,
        CancellationToken cancellationToken
    );

    /// <summary>Writes or clears a state if it is still as it was found. Returns what is stored, or null after a conflict.</summary>
    public abstract Task<NonRaftState?> TryReplaceAsync(
        NonRaftStorage other,
        RaftStateId id,
        NonRaftState found,
        (object? State, bool Exists) next,
        CancellationToken cancellationToken
    );

    /// <summary>The payload for a state, which is checked to have all of it.</summary>
    public abstract ReadOnlyMemory<byte> Serialize(
        ICheckedSerializer foreign,
        StateSerializer writer,
        RaftStateId id,
        object? state
    );

    public abstract object? Deserialize(RaftStateRecord record);

    /// <summary>What a serializer keeps of a state.</summary>
    public abstract object? PassThrough(IGrainStorageSerializer serializer, object? state);

    public abstract object? CreateEmpty(IActivatorProvider activators);

    private sealed class Typed<T> : StateClass
    {
        public static Typed<T> Instance { get; } = new();

        public override Type Type => typeof(T);

        public override async Task<NonRaftState> ReadAsync(
            NonRaftStorage other,
            RaftStateId id,
            CancellationToken cancellationToken
        )
        {
            var found = await other.ReadAsync<T>(id, cancellationToken);
            return new(found.State, found.ETag, found.RecordExists);
        }

        public override async Task<NonRaftState?> TryReplaceAsync(
            NonRaftStorage other,
            RaftStateId id,
            NonRaftState found,
            (object? State, bool Exists) next,
            CancellationToken cancellationToken
        )
        {
            var state = new GrainState<T>((T)next.State!) { ETag = found.ETag, RecordExists = found.Exists };
            var isDone = await other.TryChangeAsync(
                token =>
                    next.Exists
                        ? other.Storage.WriteStateAsync(id.StateName, id.GrainId, state, token)
                        : other.Storage.ClearStateAsync(id.StateName, id.GrainId, state, token),
                cancellationToken
            );
            return isDone ? new(next.State, state.ETag, next.Exists) : null;
        }

        public override ReadOnlyMemory<byte> Serialize(
            ICheckedSerializer foreign,
            StateSerializer writer,
            RaftStateId id,
            object? state
        ) => foreign.Serialize((T)state!, writer, $"{id}");

        public override object? Deserialize(RaftStateRecord record) => record.GetStored<T>();

        public override object? PassThrough(IGrainStorageSerializer serializer, object? state) =>
            serializer.Deserialize<T>(serializer.Serialize((T)state!));

        public override object? CreateEmpty(IActivatorProvider activators) => activators.GetActivator<T>().Create();
    }
}
