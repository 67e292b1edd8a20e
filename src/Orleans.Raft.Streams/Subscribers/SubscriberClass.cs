using System.Collections.Immutable;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>A grain class that subscribes implicitly, as one silo sees it at one moment.</summary>
/// <param name="Record">What the cluster remembers of it, or is about to.</param>
/// <param name="Bindings">Finds its grains; null if this silo lacks the code for that.</param>
/// <param name="AbsentFrom">The timestamp since which this silo has seen no silo with the class; null if it sees one.</param>
internal sealed record SubscriberClass(SubscriberRecord Record, SubscriberBindings? Bindings, long? AbsentFrom);

/// <summary>Why it is not known which grain of a class subscribes to a stream.</summary>
/// <param name="Type">The class's grain type.</param>
/// <param name="Thrower">The predicate or the mapper.</param>
/// <param name="Cause">What it has thrown.</param>
internal sealed record MappingError(GrainType Type, object Thrower, Exception Cause)
{
    /// <summary>Whether the stream's key is not of the kind that the class's grains have, which no retry changes.</summary>
    public bool IsMisfit => Thrower is DefaultStreamIdMapper;

    public override string ToString() =>
        IsMisfit
            ? $"The stream's key does not fit the grain type {Type}, which subscribes to its namespace implicitly. Name the "
                + "stream with a key of that class's kind, such as a Guid or a long instead of its text."
            : $"{Thrower.GetType().Name} has thrown when it was asked for the subscriber of the grain type {Type}.";
}

/// <summary>Finds the grain of a class that subscribes to a stream, as Orleans does while some silo has that class.</summary>
internal sealed class SubscriberBindings
{
    private const string Prefix = WellKnownGrainTypeProperties.BindingPrefix + ".";

    private static readonly IdSpan StandInKey = IdSpan.Create("(no grain for this stream)");

    private readonly GrainBindings _bindings;
    private readonly (IStreamNamespacePredicate Predicate, IStreamIdMapper Mapper)[] _rules;

    /// <summary>Throws if a binding names a predicate or a mapper that this silo does not have.</summary>
    public SubscriberBindings(GrainType type, string bindings, IServiceProvider services)
    {
        _bindings = new(type, [.. JsonSerializer.Deserialize<ImmutableDictionary<string, string>[]>(bindings)!]);
        _rules =
        [
            .. _bindings.Bindings.Select(binding =>
                (
                    PredicateOf(binding[WellKnownGrainTypeProperties.StreamBindingPatternKey], services),
                    MapperOf(binding.GetValueOrDefault(WellKnownGrainTypeProperties.StreamIdMapperKey), services)
                )
            ),
        ];
    }

    /// <summary>
    /// The <see cref="SubscriberRecord.Bindings"/> of a class, which are the same text on every silo; null if it has none.
    /// </summary>
    /// <param name="releases">The class's properties in each manifest that has it.</param>
    public static string? Encode(IEnumerable<GrainProperties> releases)
    {
        var bindings = releases
            .SelectMany(BindingsOf)
            .Where(static binding =>
                binding.GetValueOrDefault(WellKnownGrainTypeProperties.BindingTypeKey)
                == WellKnownGrainTypeProperties.StreamBindingTypeValue
            )
            .Select(static binding => JsonSerializer.Serialize(binding));
        return string.Join(',', bindings.Distinct().Order(StringComparer.Ordinal)) is [_, ..] all ? $"[{all}]" : null;
    }

    /// <summary>Whether a grain is one that <see cref="SubscriberOf"/> names for want of the real subscriber.</summary>
    public static bool IsStandIn(GrainId grain) => grain.Key.Equals(StandInKey);

    /// <summary>
    /// Null if no grain of the class subscribes to the stream. If that can't be told, the result is a
    /// <b>stand-in</b>: an id that is never called, and whose deliveries fail with the cause
    /// (docs/safety/events.md#unmapped-streams).
    /// </summary>
    public GrainId? SubscriberOf(StreamId stream)
    {
        var (grain, error) = Map(stream);
        return grain is null && error is not null ? GrainId.Create(_bindings.GrainType, StandInKey) : grain;
    }

    /// <summary>Runs all predicates and mappers. Returns the first grain that they name, and the first error.</summary>
    public (GrainId? Grain, MappingError? Error) Map(StreamId stream)
    {
        GrainId? grain = null;
        MappingError? error = null;
        var space = stream.GetNamespace();
        if (string.IsNullOrWhiteSpace(space))
        {
            return (null, null);
        }

        foreach (var (predicate, mapper) in _rules)
        {
            object running = predicate;
            try
            {
                if (predicate.IsMatch(space))
                {
                    running = mapper;
                    var key = mapper.GetGrainKeyId(_bindings, stream);
                    grain ??= GrainId.Create(_bindings.GrainType, key);
                }
            }
            catch (Exception exception)
            {
                // Predicates and mappers are the application's code.
                error ??= new(_bindings.GrainType, running, exception);
            }
        }

        return (grain, error);
    }

    // A binding's properties have the keys "binding.NUMBER.NAME".
    private static IEnumerable<SortedDictionary<string, string>> BindingsOf(GrainProperties grain) =>
        from property in grain.Properties
        where property.Key.StartsWith(Prefix, StringComparison.Ordinal)
        let parts = property.Key.Split('.', 3)
        where parts.Length == 3
        group (parts[2], property.Value) by parts[1] into binding
        select new SortedDictionary<string, string>(binding.ToDictionary(), StringComparer.Ordinal);

    private static IStreamNamespacePredicate PredicateOf(string pattern, IServiceProvider services) =>
        services
            .GetServices<IStreamNamespacePredicateProvider>()
            .Select(provider => provider.TryGetPredicate(pattern, out var predicate) ? predicate : null)
            .FirstOrDefault(static predicate => predicate is not null)
        ?? throw new InvalidOperationException($"No {nameof(IStreamNamespacePredicateProvider)} knows '{pattern}'.");

    private static IStreamIdMapper MapperOf(string? name, IServiceProvider services) =>
        services.GetRequiredKeyedService<IStreamIdMapper>(
            string.IsNullOrWhiteSpace(name) ? DefaultStreamIdMapper.Name : name
        );
}
