using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// An index of the records that have a prepared change or a commit record, by the time of their last transaction. A
/// silo declares it by itself for each transactional state, so that <see cref="TransactionSweeper"/> finds them.
/// </summary>
internal sealed class UnsettledIndex<T>(IndexedState target, GrainType grainType)
    : RaftIndex(
        new(null, grainType, target.StateName, typeof(TransactionalStateRecord<T>)),
        $"{UnsettledIndex.Prefix}{grainType}:{target.StateName}",
        version: 1,
        [RaftIndexColumn.Of(typeof(DateTimeOffset), "time", descending: false, each: false)]
    )
    where T : class, new()
{
    private static readonly TransactionalClass<T> Stored = new();

    internal override IEnumerable<Delegate> Selectors => [];

    internal override bool CountsTowardLimits => false;

    internal override bool ListsOpenTransactions => true;

    internal override byte[][] IndexKeysOf(object state) =>
        Stored.IsSettled(state)
            ? []
            : [IndexKey.OfInstant(new(((TransactionalStateRecord<T>)state).Metadata.TimeStamp.Ticks, TimeSpan.Zero))];

    internal override object? StateOf(RaftStateRecord record) => Stored.Read(record);
}

/// <summary>Finds the states that need an <see cref="UnsettledIndex{T}"/>.</summary>
internal static class UnsettledIndex
{
    /// <summary>How the names of these indexes begin.</summary>
    public const string Prefix = "transactions:";

    /// <summary>Those for the transactional states that the silo's classes show in a provider.</summary>
    /// <param name="provider">The provider's name.</param>
    /// <param name="declared">The application's indexes, which may name generic classes with their arguments.</param>
    /// <param name="services">The silo's services.</param>
    public static IEnumerable<RaftIndex> For(string provider, DeclaredIndexes declared, IServiceProvider services)
    {
        if (!IsSwept(provider, services))
        {
            return [];
        }

        var indexed =
            from index in declared.All
            where index.Wrapper is { IsTransactional: true }
            select (index.GrainType, index.Declaration.Target);
        var shown =
            from grain in ClassesOf(services)
            where !grain.ContainsGenericParameters
            from state in StatesOf(grain, provider)
            let type = DeclaredIndexes.TypeOf(grain, services)
            select (GrainType: type, Target: new IndexedState(grain, type, state.Name, state.Type));
        return indexed
            .Concat(shown)
            .DistinctBy(static one => (one.GrainType, one.Target.StateName))
            .Select(static one => Create(one.Target, one.GrainType));
    }

    /// <summary>
    /// Whether a class has such a state that a silo can't name in advance: it is generic, or uses a factory.
    /// </summary>
    public static bool IsLacking(string provider, IServiceProvider services) =>
        IsSwept(provider, services)
        && ClassesOf(services)
            .Any(grain =>
                (grain.ContainsGenericParameters && StatesOf(grain, provider).Any())
                || DeclaredStates.UnnamedTransactionalOf(grain) is not null
            );

    /// <summary>The index that such a state would need; null if it needs none.</summary>
    public static DeclaredIndex? LackingFor(string provider, Type? grain, GrainType type, string stateName)
    {
        Type? state = null;
        if (grain is not null && !DeclaredStates.Shows(grain, stateName))
        {
            state = DeclaredStates.UnnamedTransactionalOf(grain);
        }
        else if (grain is { IsConstructedGenericType: true })
        {
            state = StatesOf(grain, provider).FirstOrDefault(one => one.Name == stateName)?.Type;
        }

        return state is null ? null : new(Create(new(grain!, type, stateName, state), type), type);
    }

    /// <summary>Whether our participants serve a provider. Orleans' <c>UseTransactions</c> adds the clock.</summary>
    public static bool IsSwept(string provider, IServiceProvider services) =>
        services.GetService<IClock>() is not null
        && services.GetRequiredService<ITransactionSettler>().Serves(provider);

    /// <summary>The silo's grain classes.</summary>
    public static IEnumerable<Type> ClassesOf(IServiceProvider services) =>
        services.GetService<IOptions<GrainTypeOptions>>()?.Value.Classes ?? [];

    private static IEnumerable<DeclaredStates.Shown> StatesOf(Type grain, string provider) =>
        DeclaredStates.StatesOf(grain).Where(state => state.IsTransactional && state.Provider == provider);

    private static RaftIndex Create(IndexedState target, GrainType type) =>
        (RaftIndex)Activator.CreateInstance(typeof(UnsettledIndex<>).MakeGenericType(target.StateType), target, type)!;
}
