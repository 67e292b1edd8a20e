using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Finds the class in which a state is stored, from its grain's class. Transactions, event sourcing and streams wrap or
/// hide their states. Their types are looked up by name, because this package does not depend on all of them.
/// </summary>
/// <param name="provider">The provider whose states move.</param>
/// <param name="move">Its declaration.</param>
/// <param name="classes">The silo's grain classes.</param>
/// <param name="grains">Knows the class and the keys of a grain type.</param>
/// <param name="named">Has the storages and the log providers that grain classes and keys name.</param>
internal sealed class StateTypeResolver(
    string provider,
    RaftMove move,
    IEnumerable<(Type Class, GrainType Type)> classes,
    GrainKeys grains,
    IServiceProvider named
)
{
    /// <summary>Joins the grain types in the id of a listed row that may belong to any of them.</summary>
    public const string Alternative = " or ";

    /// <summary>The grain type in the id of a listed row that fits no state of any grain class.</summary>
    public const string NoType = "unknown";

    private const string Default = ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;
    private const string Subscriptions = OrleansStreaming.RendezvousClass;

    private readonly ConcurrentDictionary<(GrainType, string), (StateClass Class, string Provider)[]> _found = new();
    private readonly ConcurrentDictionary<GrainType, KeyKind> _keys = new();
    private readonly ConcurrentDictionary<GrainType, bool> _doubted = new();

    /// <summary>
    /// The declared states, and those that grain classes show for any provider, except generic classes.
    /// </summary>
    public IReadOnlyList<RaftMovedState> All =>
        field ??= [
            .. from state in move.States
            let grain = grains.ClassOf($"{state.GrainType}")
            select new RaftMovedState(state.GrainType, state.StateName, ClassOf(state), grain),
            .. Shown(areGeneric: false),
        ];

    /// <summary>The states of generic grain classes, without type arguments.</summary>
    public IReadOnlyList<RaftMovedState> Generic => field ??= [.. Shown(areGeneric: true)];

    /// <summary>A state's class, and the provider that its grain names for it.</summary>
    /// <exception cref="RaftException">The class is not known.</exception>
    public (StateClass Class, string Provider) Find(RaftStateId id)
    {
        var (found, owner) = Lookup(id) is [var first, ..] ? first : throw Unknown(id);

        // A stream provider keeps its subscriptions in the storage of its own name, if there is one. A key that has
        // lost its slashes does not tell which, and must not be skipped.
        if (id.StateName == Subscriptions && $"{id.GrainId.Key}".Split('/') is [var streams, .. var rest])
        {
            if (rest is [])
            {
                owner = provider;
            }
            else if (named.GetKeyedService<Orleans.Storage.IGrainStorage>(streams) is not null)
            {
                owner = streams;
            }
        }

        return (found, owner);
    }

    /// <summary>The same for each of the grain's states that have this name, in different providers.</summary>
    public (StateClass Class, string Provider)[] FindAll(RaftStateId id) => [Find(id), .. Lookup(id)[1..]];

    public KeyKind KeysOf(GrainType grain) => _keys.GetOrAdd(grain, type => grains.KindOf($"{type}"));

    /// <summary>Records that a listing has found a row to which several keys of a grain type lead.</summary>
    public void DoubtKeysOf(GrainType grain) => _doubted[grain] = true;

    /// <summary>Whether a storage may have changed a listed key.</summary>
    public bool IsBlurred(RaftStateId id, KeyCollisionKinds folding) =>
        _doubted.ContainsKey(id.GrainId.Type)
        || folding.Blurs($"{id.GrainId.Key}", isNumber: KeysOf(id.GrainId.Type) is KeyKind.Integer or KeyKind.Guid);

    /// <summary>Whether a listed row may have been written under another grain type or key.</summary>
    public bool MayBeInexact(RaftStateId id) =>
        !IsKnown(id) || move.OwnerRuleOf(id) is not null || IsBlurred(id, KeyCollisionKinds.All);

    /// <summary>Whether a state's class is known.</summary>
    public bool IsKnown(RaftStateId id) => Lookup(id) is not [];

    /// <summary>
    /// Whether a rule leaves a record of Raft out. That needs a state without a class, since the rules for the others
    /// only say who owns a row of the other storage.
    /// </summary>
    public bool IsLeftOut(RaftStateId id) => !IsKnown(id) && move.OwnerRuleOf(id)?.Invoke(id.GrainId) is false;

    public static string RuleThatLeavesOut(RaftStateId id) =>
        $"{nameof(RaftMove.WithOwners)}(\"{id.GrainId.Type}\", \"{id.StateName}\", _ => false)";

    /// <summary>The error for a state whose class is not known.</summary>
    public static RaftException Unknown(RaftStateId id)
    {
        var type = $"{id.GrainId.Type}";
        var name = id.StateName;
        var rule = nameof(RaftMove.WithOwners);
        var declare = nameof(RaftMove.WithState);
        var leave = $"If it is no longer needed, leave it out with {RuleThatLeavesOut(id)}.";
        if (type.Contains(Alternative, StringComparison.Ordinal))
        {
            return new(
                $"The row does not tell whether its grain type is {type}. For each type of this provider, say which "
                    + $"grains have the state, as in {rule}(\"{type.Split(Alternative)[0]}\", \"{name}\", grain => …). "
                    + $"One must accept the row, unless {RuleThatLeavesOut(id)} leaves it behind."
            );
        }

        if (type.Contains('`', StringComparison.Ordinal) && !type.EndsWith(']'))
        {
            return new(
                "The row does not tell the type arguments of its generic grain, which may also have stored a derived "
                    + "class. Declare each grain type that has this state, as GetGrainId().Type prints it, for example "
                    + $"with {declare}<TState>(\"{type}[[int]]\", \"{name}\"). {leave}"
            );
        }

        if (type is NoType)
        {
            return new(
                $"No grain class of this silo shows a state '{name}' that reads this row. If a grain has it, declare "
                    + $"that with {declare}<TState>(\"TYPE\", \"{name}\"), where TYPE is what GetGrainId().Type "
                    + $"prints. {leave}"
            );
        }

        var hasSlash = $"{id.GrainId.Key}".Contains('/', StringComparison.Ordinal);
        var wholeName = hasSlash ? ", or with the state's whole name if that begins in the key" : "";
        return new(
            $"No grain class of this silo shows a state '{name}' for the grain type '{type}'. Declare its class with "
                + $"{nameof(RaftMove)}.{declare}<TState>(\"{type}\", \"{name}\")"
                + $"{wholeName}. {leave}"
        );
    }

    private IEnumerable<RaftMovedState> Shown(bool areGeneric) =>
        from grain in classes
        where grain.Class.ContainsGenericParameters == areGeneric
        from state in StatesOf(grain.Class, named)
        select new RaftMovedState(grain.Type, state.Name, state.Type, grain.Class);

    private (StateClass Class, string Provider)[] Lookup(RaftStateId id) =>
        _found.GetOrAdd((id.GrainId.Type, id.StateName), Search);

    private (StateClass, string)[] Search((GrainType Type, string Name) state) =>
        move.States.Find(one => (one.GrainType, one.StateName) == state) is { } declared
            ? [(StateClass.Of(ClassOf(declared)), provider)]
            : [.. ShownBy(state.Type, state.Name).Select(static one => (StateClass.Of(one.Type), one.Provider))];

    private List<(string Name, Type Type, string Provider)> ShownBy(GrainType type, string name) =>
        grains.ClassOf($"{type}") is { ContainsGenericParameters: false } grain
            ? [.. StatesOf(grain, named).Where(one => one.Name == name).OrderBy(one => one.Provider != provider)]
            : [];

    // A serializer leaves out the class that it is given, so a state must be written as the class that its grain reads.
    private Type ClassOf(RaftMovedState declared) =>
        ShownBy(declared.GrainType, declared.StateName) is [{ Type: var shown }, ..]
        && (shown.IsAssignableFrom(declared.StateClass) || shown.IsAssignableTo(declared.StateClass))
            ? shown
            : declared.StateClass;

    /// <summary>The states that a grain class shows, each with the class that its provider gets.</summary>
    public static IEnumerable<(string Name, Type Type, string Provider)> StatesOf(Type grain, IServiceProvider services)
    {
        foreach (var (name, type, provider, isTransactional) in DeclaredStates.StatesOf(grain))
        {
            yield return (
                name,
                isTransactional ? typeof(Orleans.Transactions.TransactionalStateRecord<>).MakeGenericType(type) : type,
                provider!
            );
        }

        if (DeclaredStates.EventSourcedClassOf(grain, services) is { } log)
        {
            yield return (DeclaredStates.ViewNameOf(grain), log, DeclaredStates.ProviderOfView(grain));
        }

        if (grain.Name == Subscriptions && grain.Assembly.GetType(OrleansStreaming.State) is { } stored)
        {
            yield return (Subscriptions, stored, ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME);
        }
    }
}
