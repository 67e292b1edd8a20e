using System.Collections.Concurrent;
using System.Reflection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Serialization.TypeSystem;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Finds the kinds of state that no grain class declares under a fixed name: those of generic grains, and those that a
/// grain opens through a factory or the storage itself (docs/safety/states.md#opened-kinds).
/// </summary>
/// <remarks>
/// Such a grain may use any number of state names, so all its states of one class are one kind, which is named after
/// that class. The next release finds the class by this name, and judges it at its start like a declared one. A kind
/// is recorded as soon as a release shows it, and otherwise when one of its states is first written or read.
/// </remarks>
/// <param name="provider">The provider's name.</param>
/// <param name="classes">The application's grain classes by their types, the generic ones without arguments.</param>
/// <param name="declared">The kinds that those classes declare.</param>
/// <param name="services">The silo's services.</param>
internal sealed class OpenedKinds(
    string provider,
    IReadOnlyDictionary<GrainType, Type> classes,
    IReadOnlySet<KindName> declared,
    IServiceProvider services
)
{
    /// <summary>Begins the name of a class where a state's name would be.</summary>
    public const char Mark = '*';

    private readonly ConcurrentDictionary<(GrainType, Type), DeclaredKind?> _used = new();
    private readonly CachedTypeResolver _types = new();
    private readonly GrainKeys _grains = new(services);

    /// <summary>Whether some grain class has a state whose class depends on the grain's type arguments.</summary>
    public bool DependOnArguments =>
        classes.Values.Any(grain =>
            grain.ContainsGenericParameters && DeclaredBy(grain).Any(static one => one.ContainsGenericParameters)
        );

    // What the code of the grain classes shows.
    private DeclaredKind[] Shown =>
        field ??= [
            .. classes
                .SelectMany(grain => ShownBy(grain.Value).Select(stored => Find(grain.Key, stored)))
                .OfType<DeclaredKind>(),
        ];

    public static bool Includes(KindName kind) => kind.StateName.StartsWith(Mark);

    /// <summary>What stands for the state's name in the kind of a class.</summary>
    public static string NameOf(Type stored) => $"{Mark}{RuntimeTypeNameFormatter.Format(stored)}";

    /// <summary>The class that a kind is named after; null if this release lacks it.</summary>
    public Type? ClassOf(KindName kind)
    {
        try
        {
            return _types.TryResolveType(kind.StateName[1..], out var type) ? type : null;
        }
        catch (Exception exception) when (exception is IOException or TypeLoadException or ArgumentException)
        {
            // Its assembly is gone, or it no longer takes its type arguments.
            return null;
        }
    }

    /// <summary>The kind of a state that is not declared; null if its grain or its class is not the application's.</summary>
    public DeclaredKind? Find(GrainType grain, Type stored) =>
        _used.GetOrAdd((grain, stored), static (key, self) => self.Create(key.Item1, key.Item2), this);

    /// <summary>The kinds that this release shows or has used, and the recorded ones whose classes it has.</summary>
    public IEnumerable<DeclaredKind> In(ReleaseHistory history)
    {
        var kinds = Shown.Concat(_used.Values.OfType<DeclaredKind>()).ToList();
        foreach (var name in history.Kinds.Select(static one => one.Name).Where(Includes))
        {
            if (ClassOf(name) is { } stored && Create(GrainType.Create(name.GrainType), stored) is { } kind)
            {
                kinds.Add(kind);
            }
        }

        return kinds.DistinctBy(static one => one.Name);
    }

    /// <summary>Adds the kinds of a generic grain type of which states are stored.</summary>
    public void AddKindsOf(GrainType stored)
    {
        if (GrainClasses.DefinitionOf(stored) != stored && _grains.ClassOf($"{stored}") is { } grain)
        {
            DeclaredBy(grain).ToList().ForEach(one => Find(stored, one));
        }
    }

    /// <summary>Whether a stored state may be of a kind. Only its grain knows the class of one that is not declared.</summary>
    public bool MayBeOf(KindName kind, GrainType grain, string stateName)
    {
        var own = new KindName($"{grain}", stateName);
        return Includes(kind)
            ? $"{GrainClasses.DefinitionOf(grain)}" == kind.GrainType && !declared.Contains(own)
            : kind == own;
    }

    // The compiler moves the code of lambdas and of async methods into nested classes.
    private static IEnumerable<Type> OpenedBy(Type grain)
    {
        var hasFactory = DeclaredStates.ParametersOf(grain).Any(static one => IsFactory(one.ParameterType));
        if (!hasFactory)
        {
            return [];
        }

        var open = new Queue<Type>(DeclaredStates.BasesOf(grain).Prepend(grain).Where(StateComparison.IsOfApplication));
        var opened = new List<Type>();
        while (open.TryDequeue(out var owner))
        {
            Array.ForEach(owner.GetNestedTypes(StateComparison.Own), open.Enqueue);
            foreach (var method in owner.GetMembers(StateComparison.Own | BindingFlags.Static).OfType<MethodBase>())
            {
                opened.AddRange(OpenedBy(method));
            }
        }

        return opened;
    }

    private static List<Type> OpenedBy(MethodBase method)
    {
        try
        {
            var calls = MethodCode.Of(method).Select(static one => one.Operand).OfType<MethodInfo>();
            return [.. calls.Where(static one => one.IsGenericMethod && IsFactory(one.DeclaringType)).Select(StoredBy)];
        }
        catch (Exception exception) when (exception is IOException or TypeLoadException)
        {
            // This silo lacks an assembly that the method needs, so it never runs here.
            return [];
        }

        static Type StoredBy(MethodInfo create) =>
            create.DeclaringType == typeof(ITransactionalStateFactory)
                ? typeof(TransactionalStateRecord<>).MakeGenericType(create.GetGenericArguments())
                : create.GetGenericArguments()[0];
    }

    private static bool IsFactory(Type? type) =>
        type == typeof(IPersistentStateFactory) || type == typeof(ITransactionalStateFactory);

    private IEnumerable<Type> ShownBy(Type grain) =>
        (grain.ContainsGenericParameters ? DeclaredBy(grain) : [])
            .Concat(OpenedBy(grain))
            .Where(static one => !one.ContainsGenericParameters);

    private IEnumerable<Type> DeclaredBy(Type grain) =>
        Migration
            .StateTypeResolver.StatesOf(grain, services)
            .Where(one => one.Provider == provider)
            .Select(static one => one.Type);

    // Orleans and this product keep their own classes readable.
    private DeclaredKind? Create(GrainType grain, Type stored)
    {
        var definition = GrainClasses.DefinitionOf(grain);
        var isOwn = StateComparison.IsOfOrleans(stored) || OwnAssemblies.Contains(stored.Assembly);
        if (!classes.TryGetValue(definition, out var grainClass) || (isOwn && !stored.IsGenericType))
        {
            return null;
        }

        return new(definition, NameOf(stored), stored) { GrainClass = grainClass };
    }
}
