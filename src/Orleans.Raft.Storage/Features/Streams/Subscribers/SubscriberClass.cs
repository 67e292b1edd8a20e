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

/// <summary>Finds the grain of a class that subscribes to a stream, as Orleans does while some silo has that class.</summary>
internal sealed class SubscriberBindings
{
    private const string Prefix = WellKnownGrainTypeProperties.BindingPrefix + ".";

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

    /// <summary>Null if no grain of the class subscribes to the stream.</summary>
    public GrainId? SubscriberOf(StreamId stream)
    {
        var space = stream.GetNamespace();
        try
        {
            return
                !string.IsNullOrWhiteSpace(space)
                && Array.Find(_rules, rule => rule.Predicate.IsMatch(space)).Mapper is { } mapper
                ? GrainId.Create(_bindings.GrainType, mapper.GetGrainKeyId(_bindings, stream))
                : null;
        }
        catch (ArgumentException)
        {
            // The stream's key is not of the kind that the class's grains have, so the stream is for another class.
            return null;
        }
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
