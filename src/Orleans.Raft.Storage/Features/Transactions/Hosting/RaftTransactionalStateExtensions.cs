using Orleans.Raft.Storage.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft;

/// <summary>What a transactional state can do only in a Raft grain storage.</summary>
public static class RaftTransactionalStateExtensions
{
    /// <summary>
    /// Clears the state if the current transaction commits. It then has no index entries, and reads as a new object. A
    /// later update in the same transaction begins with a new object, which is stored.
    /// </summary>
    /// <typeparam name="TState">The type of the state.</typeparam>
    /// <param name="state">The state.</param>
    /// <exception cref="NotSupportedException">The state is in another kind of storage.</exception>
    public static Task PerformClear<TState>(this ITransactionalState<TState> state)
        where TState : class, new()
    {
        ArgumentNullException.ThrowIfNull(state);
        return state is RaftTransactionalState<TState> own
            ? own.ClearAsync()
            : throw new NotSupportedException(
                "Only a transactional state in a storage that AddRaftGrainStorage has added can be cleared."
            );
    }
}
