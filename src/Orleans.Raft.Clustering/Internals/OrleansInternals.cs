using System.Reflection;
using System.Runtime.CompilerServices;
using Orleans.Raft.Hosting;
using Orleans.Runtime;
using Orleans.Serialization.Invocation;

namespace Orleans.Raft;

/// <summary>
/// Everything internal to Orleans that single activation relies on. The call filter recognizes calls of the grain
/// directory and of timers by their names, and reads arguments by their position. If a release of Orleans renamed one,
/// the call would pass unchecked, and grains could be active twice without any error. So a silo compares these names and
/// signatures with the Orleans that it runs on, and warns if they differ. With <see cref="Feature"/> it does not start
/// (docs/safety/voters.md#orleans-internals).
/// </summary>
internal static class OrleansInternals
{
    /// <summary>The call that extends the feature to all grains.</summary>
    public const string Feature = "UseRaftSingleActivation";

    /// <summary>What a silo without that call loses if <see cref="FindDifferences"/> finds some.</summary>
    public const string Loss = "A grain may have two activations while silos join or leave.";

    /// <summary>Asks a silo for its grains: (version, range, asking silo, its partition, cancellation token).</summary>
    public const string Recovery = "RecoverRegisteredActivations";

    /// <summary>The interface of <see cref="HandOver"/> and <see cref="Removal"/>.</summary>
    public const string Partition = "IGrainDirectoryPartition";

    /// <summary>Takes a range over. A caller that gets null recovers the range instead.</summary>
    public const string HandOver = "GetSnapshotAsync";

    /// <summary>Removes an entry: (version, address, cancellation token).</summary>
    public const string Removal = "DeregisterAsync";

    /// <summary>The interface name of the call that is a timer's tick.</summary>
    public const string TimerTick = "IGrainTimerInvoker";

    /// <summary>The class of the grain directory that keeps a grain's entry through changes of silos.</summary>
    public const string Directory = "DistributedGrainDirectory";

    private const string Activations = LocalActivations.TypeName;
    private const string FindActivation = LocalActivations.MethodName;
    private const string Timer = "Orleans.Runtime.GrainTimer";
    private const string Range = "Orleans.Runtime.GrainDirectory.RingRange";

    // All methods of the directory's two interfaces. An unknown one may be a new way to move entries between silos.
    private static readonly Dictionary<string, string[]> Interfaces = new()
    {
        ["Orleans.Runtime.GrainDirectory.IGrainDirectoryClient"] =
        [
            "ValueTask<Immutable<List<GrainAddress>>> GetRegisteredActivations(MembershipVersion, RingRange, Boolean, CancellationToken)",
            $"ValueTask<Immutable<List<GrainAddress>>> {Recovery}(MembershipVersion, RingRange, SiloAddress, Int32, CancellationToken)",
        ],
        [$"Orleans.Runtime.GrainDirectory.{Partition}"] =
        [
            "ValueTask<DirectoryResult<GrainAddress>> RegisterAsync(MembershipVersion, GrainAddress, GrainAddress, CancellationToken)",
            "ValueTask<DirectoryResult<GrainAddress>> LookupAsync(MembershipVersion, GrainId, CancellationToken)",
            $"ValueTask<DirectoryResult<Boolean>> {Removal}(MembershipVersion, GrainAddress, CancellationToken)",
            $"ValueTask<GrainDirectoryPartitionSnapshot> {HandOver}(MembershipVersion, MembershipVersion, RingRange, CancellationToken)",
            "ValueTask<Boolean> AcknowledgeSnapshotTransferAsync(SiloAddress, Int32, MembershipVersion, CancellationToken)",
        ],
    };

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        Compare(typeof(Silo).Assembly.GetType);

    /// <summary>The range of a <see cref="Recovery"/>, as a test of a grain's hash; null if Orleans differs.</summary>
    public static Func<uint, bool>? AsRange(object range) =>
        ContainsOf(range.GetType())?.CreateDelegate<Func<uint, bool>>(range);

    /// <summary>Compares the names and signatures with the types that a function finds by their full names.</summary>
    public static IEnumerable<string> Compare(Func<string, Type?> find)
    {
        foreach (var (name, expected) in Interfaces)
        {
            var found = find(name)?.GetMethods().Select(Describe).ToArray() ?? [];
            foreach (var method in expected.Except(found))
            {
                yield return $"{name} lacks {method}";
            }

            foreach (var method in found.Except(expected))
            {
                yield return $"{name} has the unknown method {method}";
            }
        }

        if (LocalActivations.MethodOf(find(Activations)) is null)
        {
            yield return $"{Activations} lacks IGrainContext {FindActivation}(GrainId)";
        }

        if (ContainsOf(find(Range)) is null)
        {
            yield return $"{Range} lacks Contains(UInt32)";
        }

        if (find(Timer)?.GetNestedTypes(BindingFlags.Public | BindingFlags.NonPublic).Any(IsTick) is not true)
        {
            yield return $"the ticks of {Timer} are not calls of {TimerTick}";
        }

        if (find($"Orleans.Runtime.GrainDirectory.{Directory}") is null)
        {
            yield return $"there is no {Directory}";
        }
    }

    private static MethodInfo? ContainsOf(Type? range) => range?.GetMethod("Contains", [typeof(uint)]);

    // Orleans writes this request class by hand, so the name that filters see need not be that of a type.
    private static bool IsTick(Type type) =>
        type.IsAssignableTo(typeof(IInvokable))
        && ((IInvokable)RuntimeHelpers.GetUninitializedObject(type)).GetInterfaceName() == TimerTick;

    private static string Describe(MethodInfo method) =>
        $"{NameOf(method.ReturnType)} {method.Name}({NamesOf(method.GetParameters().Select(each => each.ParameterType))})";

    private static string NameOf(Type type) =>
        type.IsGenericType ? $"{type.Name.Split('`')[0]}<{NamesOf(type.GetGenericArguments())}>" : type.Name;

    private static string NamesOf(IEnumerable<Type> types) => string.Join(", ", types.Select(NameOf));
}
