using System.Collections.Concurrent;
using System.Reflection;

namespace Orleans.Raft;

/// <summary>
/// Marks a state class as the successor of another, whose stored states need a conversion. Declare that with
/// <c>RaftGrainStorageOptions.AddConversion</c>. Each stored state has the version of its class, so keep the attribute
/// after the conversion has been removed.
/// </summary>
/// <param name="version">2 to 256. A class without the attribute has version 1.</param>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Struct | AttributeTargets.Interface, Inherited = false)]
public sealed class RaftStateVersionAttribute(int version) : Attribute
{
    /// <summary>The version.</summary>
    public int Version => version;
}

/// <summary>The versions of state classes, and where a serializer id has them.</summary>
internal static class StateVersions
{
    public const int Max = 256;

    /// <summary>The version less 1 is combined, by exclusive or, with the bits of an id from this one on.</summary>
    public const int Shift = 12;

    private static readonly ConcurrentDictionary<Type, int> Found = new();

    /// <summary>The application's class in one that a grain storage gets.</summary>
    public static Type ClassIn(Type stored) =>
        stored
            is {
                Namespace: "Orleans.Transactions"
                    or "Orleans.EventSourcing.StateStorage"
                    or "Orleans.EventSourcing.LogStorage",
                GenericTypeArguments: [var own]
            }
            ? own
            : stored;

    /// <exception cref="ArgumentException">The attribute has a version outside the range.</exception>
    public static int Of(Type stored) => Found.GetOrAdd(stored, Find);

    public static int Of<T>() => Cached<T>.Version is > 0 and var known ? known : Cached<T>.Version = Of(typeof(T));

    private static int Find(Type stored)
    {
        var version = ClassIn(stored).GetCustomAttribute<RaftStateVersionAttribute>()?.Version ?? 1;
        return version is >= 1 and <= Max
            ? version
            : throw new ArgumentException($"The [RaftStateVersion] of {ClassIn(stored)} must be from 1 to {Max}.");
    }

    private static class Cached<T>
    {
        public static int Version { get; set; }
    }
}
