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
        new(
            provider,
            indexes
                .Distinct()
                .Select(index => new DeclaredIndex(
                    index,
                    index.Target.GrainClass is { } grainClass ? TypeOf(grainClass, services) : index.Target.GrainType
                )
                {
                    Wrapper = StoredClass.Of(
                        DeclaredStates.StoredClassOf(
                            index.Target.GrainClass,
                            index.Target.StateName,
                            provider,
                            services
                        )
                    ),
                })
        );

    /// <summary>Finds a silo's class of a grain type. Null outside a silo.</summary>
    public static Func<string, Type?>? ClassesOf(IServiceProvider services) =>
        services.GetService<GrainClassMap>() is null ? null : new GrainKeys(services).ClassOf;

    /// <summary>The indexes on one state, sorted by name and version.</summary>
    public ImmutableArray<DeclaredIndex> Of(GrainType grainType, string stateName) =>
        _byState.Count > 0 && _byState.TryGetValue((grainType, stateName), out var indexes) ? indexes : [];

    public DeclaredIndex? Find(string name, int version) =>
        All.FirstOrDefault(index => index.Version == version && index.Name == name);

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
            var target = index.Declaration.Target;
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

            if (target.Kind is StateKind.EventSourced && index is { Wrapper: null, CountsFromLastWrite: false })
            {
                return $"index {index} is on {target}, of which only the events are stored. Use the log-consistency "
                    + "provider StateStorage for a new class, or remove the declaration";
            }

            if (target.GrainClass is null && classOf is not null)
            {
                var grainClass = classOf($"{index.GrainType}");
                if (
                    (
                        grainClass is null ? FindMisspelling(index.GrainType, classOf) : target.FindMismatch(grainClass)
                    ) is
                    { } mismatch
                )
                {
                    return $"index {index} does not fit its grain. {mismatch}";
                }

                target = target with { GrainClass = grainClass };
            }

            if (target.ProviderName is { } provider && provider != _provider)
            {
                return $"index {index} is on {target}, which is kept in the provider '{provider}'. Add the index there";
            }
        }

        return null;
    }

    // Other silos may have classes that this one lacks. But the name of a class or an interface is a mistake.
    private static string? FindMisspelling(GrainType type, Func<string, Type?> classOf)
    {
        var name = $"{type}".Split('.')[^1];
        if (name is not [>= 'A' and <= 'Z', ..] && !name.EndsWith("grain", StringComparison.Ordinal))
        {
            // Such as "billing.order", from the attribute of a class that only other silos have.
            return null;
        }

        name = (name is ['I', >= 'A' and <= 'Z', ..] ? name[1..] : name).ToLowerInvariant();
        name =
            name.Length > "grain".Length && name.EndsWith("grain", StringComparison.Ordinal)
                ? name[..^"grain".Length]
                : name;
        return name.Length > 0 && classOf(name) is { } meant
            ? $"No class has the grain type '{type}'. That of {meant.Name} is '{name}'"
            : null;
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
}
