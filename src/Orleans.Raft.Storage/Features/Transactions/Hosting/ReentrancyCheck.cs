using System.Reflection;
using Orleans.Concurrency;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>Refuses the grain classes whose own turns would deadlock transactions.</summary>
/// <remarks>
/// A call that waits for a lock keeps the turn of a grain that is not reentrant. The calls behind it may belong to
/// the holder of that lock, or of another one, and the <see cref="WaitGraph"/> does not see that they wait. Only a call
/// that joins a transaction can hold locks while it is queued, so a class without such a method needs nothing. Making
/// the class reentrant unasked would break code that relies on its turns.
/// </remarks>
internal sealed class ReentrancyCheck(PerProvider<GroupRouter> routers, IServiceProvider services)
    : IConfigurationValidator
{
    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        string[] refused =
        [
            .. from grain in UnsettledIndex.ClassesOf(services)
            where !grain.IsAbstract && HasRaftState(grain) && BlocksTransactions(grain)
            select $"{grain}",
        ];
        if (refused is not [])
        {
            throw new OrleansConfigurationException(
                $"Mark these grain classes as [Reentrant]: {string.Join(", ", refused)}. They have a transactional state, "
                    + "and methods that join transactions. Without the attribute, a call that waits for a lock blocks the "
                    + "transaction that holds it. To let only some calls interleave, use [MayInterleave] instead."
            );
        }
    }

    /// <summary>Whether a call that joins a transaction may have to wait for the grain's turn.</summary>
    public static bool BlocksTransactions(Type grain) =>
        !grain.IsDefined(typeof(ReentrantAttribute), inherit: true)
        && !grain.IsDefined(typeof(MayInterleaveAttribute), inherit: true)
        && grain.GetInterfaces().SelectMany(static contract => contract.GetMethods()).Any(JoinsInTurn);

    private static bool JoinsInTurn(MethodInfo method) =>
        method.GetCustomAttribute<TransactionAttribute>()?.Requirement
            is TransactionOption.Join
                or TransactionOption.CreateOrJoin
                or TransactionOption.Supported
        && !method.IsDefined(typeof(AlwaysInterleaveAttribute));

    private bool HasRaftState(Type grain) =>
        DeclaredStates
            .StatesOf(grain)
            .Any(state =>
                state is { IsTransactional: true, Provider: { } provider }
                && routers.Has(provider)
                && UnsettledIndex.IsSwept(provider, services)
            );
}
