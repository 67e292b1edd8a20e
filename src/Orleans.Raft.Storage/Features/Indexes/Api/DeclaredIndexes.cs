using System.Collections.Immutable;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>The indexes and expiries that this silo declares for one provider.</summary>
internal sealed class DeclaredIndexes
{
    private readonly string _provider;
    private readonly Dictionary<(GrainType, string), ImmutableArray<DeclaredIndex>> _byState;

    public DeclaredIndexes(string provider, IEnumerable<DeclaredIndex> indexes)
    {
        _provider = provider;
        All = [.. indexes.OrderBy(index => index.Name, StringComparer.Ordinal).ThenBy(index => index.Version)];
        _byState = All.GroupBy(index => (index.GrainType, index.StateName))
            .ToDictionary(state => state.Key, state => state.ToImmutableArray());
    }

    /// <summary>Sorted by name and version.</summary>
    public ImmutableArray<DeclaredIndex> All { get; }

    public static DeclaredIndexes Create(string provider, IEnumerable<RaftIndex> indexes, IServiceProvider services) =>
        new(provider, indexes.Distinct().Select(index => Declare(provider, index, services)));

    /// <summary>Finds a silo's class of a grain type. Null outside a silo.</summary>
    public static Func<string, Type?>? ClassesOf(IServiceProvider services) =>
        services.GetService<GrainClassMap>() is null ? null : new GrainKeys(services).ClassOf;

    /// <summary>The indexes on one state, sorted by name and version.</summary>
    public ImmutableArray<DeclaredIndex> Of(GrainType grainType, string stateName) =>
        _byState.Count > 0 && _byState.TryGetValue((grainType, stateName), out var indexes) ? indexes : [];

    public DeclaredIndex? Find(string name, int version)
    {
        foreach (var index in All)
        {
            if (index.Version == version && index.Name == name)
            {
                return index;
            }
        }

        return null;
    }

    /// <summary>Checks that the index that a query names is one of this silo's.</summary>
    /// <exception cref="ArgumentException">It is not.</exception>
    public void Require<TState>(RaftIndex<TState> index)
    {
        ArgumentNullException.ThrowIfNull(index);
        var declared = Find(index.Name, index.VersionNumber);
        if (declared is null)
        {
            throw new ArgumentException(
                $"Raft grain storage '{_provider}' has no {index} on this silo. Add it to "
                    + "RaftGrainStorageOptions.Indexes.",
                nameof(index)
            );
        }

        if (ReferenceEquals(declared.Declaration, index))
        {
            return;
        }

        if (
            declared.Declaration.Target != index.Target
            || !RaftIndexColumn.AreAlike(declared.Declaration.Values, index.Values)
        )
        {
            throw new ArgumentException(
                $"Raft grain storage '{_provider}' has index {declared} with another state or other columns. Query the "
                    + "declaration that was added to the options.",
                nameof(index)
            );
        }
    }

    /// <summary>Why the declarations cannot be used together; null if they can.</summary>
    /// <param name="classOf">See <see cref="ClassesOf"/>.</param>
    public string? FindProblem(Func<string, Type?>? classOf = null)
    {
        if (All.GroupBy(index => (index.Name, index.Version)).FirstOrDefault(same => same.Count() > 1) is { } twins)
        {
            return $"index {twins.First()} is declared twice";
        }

        foreach (var index in All)
        {
            var target = index.Target;
            var siblings = Of(index.GrainType, index.StateName);
            var names = siblings.DistinctBy(static other => other.Name).Count();
            if (names > IndexLimits.MaxIndexes)
            {
                return $"{target} has {names} indexes, and may have {IndexLimits.MaxIndexes}";
            }

            if (siblings.Count(other => other.Lifetime is not null) > 1)
            {
                return $"{target} has more than one expiry";
            }

            if (IndexedClasses.FindMismatch(target, classOf) is { } mismatch)
            {
                return $"index {index} does not fit its grain. {mismatch}";
            }

            var isEventSourced = IndexedClasses.KindOf(target) is StateKind.EventSourced;
            if (isEventSourced && index is { Wrapper: null, CountsFromLastWrite: false })
            {
                return $"index {index} is on {target}, of which only the events are stored. Use the log-consistency "
                    + "provider StateStorage for a new class, or remove the declaration";
            }

            if (IndexedClasses.ProviderOf(target, classOf) is { } provider && provider != _provider)
            {
                return $"index {index} is on {target}, which is kept in the provider '{provider}'. Add the index there";
            }
        }

        return null;
    }

    // A generic class has one grain type for each set of type arguments.
    public static GrainType TypeOf(Type grainClass, IServiceProvider services)
    {
        var resolver = services.GetRequiredService<GrainTypeResolver>();
        if (!grainClass.IsConstructedGenericType)
        {
            return resolver.GetGrainType(grainClass);
        }

        var open = resolver.GetGrainType(grainClass.GetGenericTypeDefinition());
        var converter = services.GetRequiredService<Serialization.TypeSystem.TypeConverter>();
        return GenericGrainType.TryParse(open, out var generic)
            ? generic.Construct(converter, grainClass.GenericTypeArguments).GrainType
            : open;
    }

    private static DeclaredIndex Declare(string provider, RaftIndex index, IServiceProvider services)
    {
        var target = IndexedClasses.Resolve(index.Target, services);
        var stored = DeclaredStates.StoredClassOf(target.GrainClass, target.StateName, provider, services);
        return new(index, target.GrainType) { Target = target, Wrapper = StoredClass.Of(stored) };
    }
}
