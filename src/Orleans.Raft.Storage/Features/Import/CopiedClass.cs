using System.Collections.Concurrent;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Import;

/// <summary>The generic calls that a <see cref="StateCopier"/> makes for the states of one stored class.</summary>
internal abstract class CopiedClass
{
    private static readonly ConcurrentDictionary<Type, CopiedClass> Known = new();

    public abstract Type Type { get; }

    public static CopiedClass Of(Type stored) =>
        Known.GetOrAdd(stored, static type =>
            (CopiedClass)Activator.CreateInstance(typeof(Typed<>).MakeGenericType(type))!
        );

    /// <summary>The members in which a copy differs from a record's state.</summary>
    public abstract ICollection<string> FindChanged(
        RaftStateRecord record,
        object? copy,
        ICollection<string> transient
    );

    /// <summary>Reads a state of the other storage.</summary>
    public abstract Task<(object? State, bool Exists)> ReadAsync(
        IGrainStorage storage,
        RaftStateId id,
        CancellationToken cancellationToken
    );

    /// <summary>Writes a record's state to the other storage, or without a record clears the state there.</summary>
    public abstract Task ReplaceAsync(
        IGrainStorage storage,
        RaftStateId id,
        RaftStateRecord? record,
        CancellationToken cancellationToken
    );

    /// <summary>The payload for a state, which is checked to have all of it.</summary>
    public abstract ReadOnlyMemory<byte> Serialize(
        ICheckedSerializer checker,
        object? state,
        StateSerializer writer,
        string id
    );

    private sealed class Typed<T> : CopiedClass
    {
        public override Type Type => typeof(T);

        public override ICollection<string> FindChanged(
            RaftStateRecord record,
            object? copy,
            ICollection<string> transient
        ) => StateComparison.FindChanged(record.GetStored<T>(), (T?)copy, transient).Keys;

        public override async Task<(object? State, bool Exists)> ReadAsync(
            IGrainStorage storage,
            RaftStateId id,
            CancellationToken cancellationToken
        )
        {
            var state = new GrainState<T>();
            await storage.ReadStateAsync(id.StateName, id.GrainId, state, cancellationToken);
            return (state.State, state.RecordExists);
        }

        public override async Task ReplaceAsync(
            IGrainStorage storage,
            RaftStateId id,
            RaftStateRecord? record,
            CancellationToken cancellationToken
        )
        {
            // The storage accepts a change only with its own ETag.
            var state = new GrainState<T>();
            await storage.ReadStateAsync(id.StateName, id.GrainId, state, cancellationToken);
            if (record is null)
            {
                await storage.ClearStateAsync(id.StateName, id.GrainId, state, cancellationToken);
                return;
            }

            state.State = record.GetStored<T>();
            await storage.WriteStateAsync(id.StateName, id.GrainId, state, cancellationToken);
        }

        public override ReadOnlyMemory<byte> Serialize(
            ICheckedSerializer checker,
            object? state,
            StateSerializer writer,
            string id
        ) => checker.Serialize((T)state!, writer, id);
    }
}
