using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Orleans.Streams;

namespace Orleans.Raft;

/// <summary>
/// Gives a queue's cache the method with which Orleans 10.4 opens a cursor at the earliest event. Its signature has types
/// that Orleans 10.3 lacks, so no class of this package can declare it. A proxy passes all other calls on.
/// </summary>
[SuppressMessage("Performance", "CA1852", Justification = "The proxy derives from it.")]
internal class StartPositions : DispatchProxy
{
    private const string Earliest = "EarliestAvailable";

    private static readonly MethodInfo? AtPosition = typeof(IQueueCache).GetMethod("TryGetCacheCursorAtPosition");
    private static readonly MethodInfo? FromCursor = AtPosition?.ReturnType.GetMethod("FromCursor");

    private IQueueCache _cache = null!;
    private Func<StreamId, IQueueCacheCursor> _openEarliest = null!;

    /// <summary>
    /// Whether this Orleans has start positions. They have come with a pulling agent that compares a cursor's batches
    /// with a subscriber's token.
    /// </summary>
    public static bool Exist { get; } = typeof(IQueueCache).GetMember("TryGetCacheCursor*") is not [];

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        !Exist
        || (
            FromCursor is not null
            && AtPosition!.GetParameters() is [_, { ParameterType: { IsEnum: true } positions }]
            && Enum.IsDefined(positions, Earliest)
        )
            ? []
            : [$"{nameof(IQueueCache)} has another way to open a cursor at {Earliest}"];

    /// <summary>The cache for Orleans' agent.</summary>
    public static IQueueCache AddTo(IQueueCache cache, Func<StreamId, IQueueCacheCursor> openEarliest)
    {
        if (!Exist)
        {
            return cache;
        }

        var proxy = Create<IQueueCache, StartPositions>();
        ((StartPositions)proxy)._cache = cache;
        ((StartPositions)proxy)._openEarliest = openEarliest;
        return proxy;
    }

    /// <inheritdoc/>
    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
        targetMethod == AtPosition && args is [StreamId stream, var position] && $"{position}" == Earliest
            ? FromCursor!.Invoke(null, [_openEarliest(stream)])
            : targetMethod!.Invoke(_cache, BindingFlags.DoNotWrapExceptions, null, args, null);
}
