using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.States;
using Orleans.Serialization.TypeSystem;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The name of a Raft grain storage of this silo.</summary>
internal sealed record GuardedProvider(string Name)
{
    /// <summary>The provider whose history gets the <see cref="UnlistedKinds"/>: the default one, or else the first.</summary>
    public static string? FirstOf(IServiceProvider services) =>
        services
            .GetServices<GuardedProvider>()
            .Select(static one => one.Name)
            .OrderBy(static one => one != Providers.ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME)
            .ThenBy(static one => one, StringComparer.Ordinal)
            .FirstOrDefault();
}

/// <summary>
/// Finds the application's classes that are stored outside of states: events, and the keys and values of durable
/// collections (docs/safety/states.md#unlisted-kinds).
/// </summary>
/// <remarks>
/// Each class is a kind in a provider's history, named like one of the <see cref="OpenedKinds"/>. So is each type
/// argument of a collection that a constructor names. The values have no tags and can't be listed, so a release that
/// would misread any value of a kind does not start.
/// </remarks>
/// <param name="grains">The application's grain classes by their types; none if another provider guards them.</param>
/// <param name="types">Finds the classes that events name.</param>
/// <param name="binary">The serializer of events.</param>
/// <param name="findJournal">Finds the serializer of journals; null if the silo has none.</param>
internal sealed class UnlistedKinds(
    IReadOnlyDictionary<GrainType, Type> grains,
    TypeConverter types,
    KindSerializer binary,
    Func<KindSerializer?> findJournal
)
{
    /// <summary>Stands for the grain type in the kind of an event.</summary>
    public const string Events = "orleans-raft-events";

    /// <summary>The same for the contents of journals.</summary>
    public const string Journals = "orleans-raft-journals";

    // A client may send any number of names.
    private const int MaxNames = 10_000;

    private readonly ConcurrentDictionary<string, DeclaredKind?> _events = new(StringComparer.Ordinal);

    /// <summary>The kinds that the grain classes show.</summary>
    public DeclaredKind[] Shown => field ??= [.. FindShown().DistinctBy(static one => one.Name)];

    /// <summary>Whether one of those has a class of the application, and not only types such as numbers.</summary>
    public bool ShowsOwnClasses => Shown.Any(static one => HasOwnClass(one.Stored));

    private KindSerializer? Journal => field ??= findJournal();

    /// <summary>
    /// The kind of a name in serialized events, which a renamed class keeps as its alias. Null if this silo lacks the
    /// class, or if that has nothing of the application.
    /// </summary>
    public DeclaredKind? OfEvent(string name)
    {
        if (_events.TryGetValue(name, out var kind))
        {
            return kind;
        }

        var type = EventReader.TryResolve(types, name);
        if (type is not null && HasOwnClass(type))
        {
            kind = Create(Events, $"{OpenedKinds.Mark}{name}", type, binary);
        }

        if (_events.Count < MaxNames)
        {
            _events[name] = kind;
        }

        return kind;
    }

    /// <summary>The kinds that this release shows, and the recorded ones whose classes it has.</summary>
    public IEnumerable<DeclaredKind> In(ReleaseHistory history)
    {
        var kinds = Shown.ToList();
        foreach (var recorded in history.Kinds.Where(static one => one.GrainType == Events))
        {
            if (OfEvent(recorded.StateName[1..]) is { } kind)
            {
                kinds.Add(kind);
            }
        }

        return kinds;
    }

    // A class keeps its collections in fields, whether its constructor gets them or looks them up.
    private static IEnumerable<(string Name, Type Type)> JournaledBy(GrainType type, Type grain)
    {
        var fields = DeclaredStates
            .BasesOf(grain)
            .Prepend(grain)
            .SelectMany(static level => level.GetFields(StateComparison.Own));
        var collections = fields.Select(static one => one.FieldType).Where(DeclaredStates.IsOfJournaling).ToList();
        foreach (var parameter in DeclaredStates.ParametersOf(grain))
        {
            var keyed = parameter.GetCustomAttribute<FromKeyedServicesAttribute>();
            if (keyed is null || !StateComparison.IsOfOrleans(parameter.ParameterType))
            {
                continue;
            }

            // The journal has the values under this key, whatever their class is called in the next release.
            collections.Add(parameter.ParameterType);
            foreach (var (place, stored) in parameter.ParameterType.GenericTypeArguments.Index())
            {
                yield return ($"{OpenedKinds.Mark}{type}/{keyed.Key}/{place}", stored);
            }
        }

        foreach (var stored in collections.SelectMany(static one => one.GenericTypeArguments).Where(HasOwnClass))
        {
            yield return (OpenedKinds.NameOf(stored), stored);
        }
    }

    private static DeclaredKind? Create(string holder, string name, Type type, KindSerializer? serializer) =>
        serializer is not null && !type.ContainsGenericParameters
            ? new(GrainType.Create(holder), name, type) { Serializer = serializer }
            : null;

    private static bool HasOwnClass(Type type) =>
        type.IsArray
            ? HasOwnClass(type.GetElementType()!)
            : StateShapes.MayBeStored(type) || type.GenericTypeArguments.Any(HasOwnClass);

    private IEnumerable<DeclaredKind> FindShown()
    {
        var journaled = grains
            .Where(static one => DeclaredStates.HasJournal(one.Value))
            .SelectMany(static one => JournaledBy(one.Key, one.Value));
        return journaled.Select(one => Create(Journals, one.Name, one.Type, Journal)).OfType<DeclaredKind>();
    }
}
