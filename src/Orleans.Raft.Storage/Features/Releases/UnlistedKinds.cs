using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;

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
/// Each class is a kind in a provider's history, named like one of the <see cref="OpenedKinds"/>. Its values have no
/// tags and can't be listed, so a release that would misread any value of the class does not start.
/// </remarks>
/// <param name="release">The release.</param>
/// <param name="grains">The application's grain classes.</param>
/// <param name="services">The silo's services.</param>
internal sealed class UnlistedKinds(Release release, IEnumerable<Type> grains, IServiceProvider services)
{
    /// <summary>Stands for the grain type in the kind of an event.</summary>
    public const string Events = "orleans-raft-events";

    /// <summary>The same for the contents of journals.</summary>
    public const string Journals = "orleans-raft-journals";

    private readonly ConcurrentDictionary<Type, DeclaredKind?> _events = new();

    /// <summary>The kinds that the grain classes show.</summary>
    public DeclaredKind[] Shown =>
        field ??=
            GuardedProvider.FirstOf(services) == release.Provider
                ? [.. grains.SelectMany(JournaledBy).Distinct().Select(OfJournal).OfType<DeclaredKind>()]
                : [];

    private KindSerializer Binary =>
        field ??= new(
            SerializerId.Binary,
            Contract.Of(
                new OrleansGrainStorageSerializer(services.GetRequiredService<Serializer>()),
                release.Shapes,
                services
            )!
        );

    private KindSerializer? Journal =>
        field ??= services.GetService<JournalFormat>() switch
        {
            null => null,
            { Json: { } json } => new(SerializerId.SystemTextJson, SystemTextJsonContract.Of(json, release.Shapes)),
            _ => Binary,
        };

    /// <summary>Null if the class has nothing of the application.</summary>
    public DeclaredKind? OfEvent(Type type) =>
        _events.GetOrAdd(type, static (one, self) => Create(Events, one, self.Binary), this);

    /// <summary>The kinds that this release shows, and the recorded ones whose classes it has.</summary>
    public IEnumerable<DeclaredKind> In(ReleaseHistory history)
    {
        var kinds = Shown.ToList();
        foreach (var recorded in history.Kinds.Where(static one => one.GrainType == Events))
        {
            if (release.Opened.ClassOf(recorded.Name) is { } type && OfEvent(type) is { } kind)
            {
                kinds.Add(kind);
            }
        }

        return kinds;
    }

    // A class keeps its collections in fields, whether its constructor gets them or looks them up.
    private static IEnumerable<Type> JournaledBy(Type grain)
    {
        if (!DeclaredStates.HasJournal(grain))
        {
            return [];
        }

        var collections = DeclaredStates
            .BasesOf(grain)
            .Prepend(grain)
            .SelectMany(static level => level.GetFields(StateComparison.Own))
            .Select(static one => one.FieldType)
            .Where(DeclaredStates.IsOfJournaling);
        var states = DeclaredStates
            .ParametersOf(grain)
            .Where(static one => one.IsDefined(typeof(FromKeyedServicesAttribute), inherit: true))
            .Select(static one => one.ParameterType)
            .Where(static one => StateComparison.IsOfOrleans(one));
        return collections.Concat(states).SelectMany(static one => one.GenericTypeArguments);
    }

    private static DeclaredKind? Create(string holder, Type type, KindSerializer? serializer) =>
        serializer is not null && !type.ContainsGenericParameters && HasOwnClass(type)
            ? new(GrainType.Create(holder), OpenedKinds.NameOf(type), type) { Serializer = serializer }
            : null;

    private static bool HasOwnClass(Type type) =>
        type.IsArray
            ? HasOwnClass(type.GetElementType()!)
            : StateShapes.MayBeStored(type) || type.GenericTypeArguments.Any(HasOwnClass);

    private DeclaredKind? OfJournal(Type type) => Create(Journals, type, Journal);
}
