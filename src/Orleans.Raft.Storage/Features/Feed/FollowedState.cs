using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Feed;

/// <summary>The state of a grain type to which a feed is limited.</summary>
internal static class FollowedState
{
    /// <summary>Finds its grain type, and checks that the provider has such states.</summary>
    /// <exception cref="ArgumentException">It has none, so that the feed would stay empty.</exception>
    public static IndexedState Resolve(IndexedState state, string provider, IServiceProvider services) =>
        FindProblem(state, provider, services) is { } problem
            ? throw new ArgumentException($"Raft grain storage '{provider}': {problem}.")
            : IndexedClasses.Resolve(state, services);

    /// <summary>Why a provider has no feed of a state; null if it has one.</summary>
    public static string? FindProblem(IndexedState state, string provider, IServiceProvider services)
    {
        var target = IndexedClasses.Resolve(state, services);
        var classOf = DeclaredIndexes.ClassesOf(services);
        if (IndexedClasses.FindMismatch(target, classOf) is { } mismatch)
        {
            return $"the feed of {state} does not fit its grain. {mismatch}";
        }

        if (IndexedClasses.ProviderOf(target, classOf) is { } other && other != provider)
        {
            return $"{state} is kept in the provider '{other}'. Use the feed of that provider";
        }

        var stored = DeclaredStates.StoredClassOf(target.GrainClass, target.StateName, provider, services);
        if (IndexedClasses.KindOf(target) is StateKind.EventSourced && StoredClass.Of(stored) is null)
        {
            return $"only the events of {state} are stored. Read them with IRaftStorageCatalog.ChangesAsync";
        }

        return null;
    }
}
