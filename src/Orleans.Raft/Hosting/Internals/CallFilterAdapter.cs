using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Serialization.Invocation;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Adapts a silo's grain call filters to Raft's own calls, of which there are several for each write.
/// </summary>
/// <remarks>
/// <para>
/// Orleans' filters for activity propagation would make two spans of every such call, so they are skipped for these
/// calls. And what an incoming filter throws for a one-way call reaches no caller, so the outermost filter is watched.
/// No other filter is ever skipped, and all other calls pass as before.
/// </para>
/// <para>
/// A filter can't skip another one, and the application may register its filters after Raft. So the filters are wrapped
/// in the two lists that Orleans has built, which are internal and are found by their types. If a version of Orleans
/// has no such lists, the silo warns and works without this. A silo without filters is left as it is.
/// </para>
/// </remarks>
internal static class CallFilterAdapter
{
    private const string Tracing = "ActivityPropagation";
    private const BindingFlags Members = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    /// <summary>What a silo loses if <see cref="FindDifferences"/> finds some.</summary>
    public const string Loss =
        "Its calls between silos may be traced, and errors may not name a filter that rejects them.";

    /// <summary>For the <see cref="OrleansInternalsCheck"/>. It reads no list, which would create the application's filters.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services)
    {
        var runtime = services.GetService<IGrainReferenceRuntime>();
        if (
            !ListsOf<IOutgoingGrainCallFilter>(runtime).Any()
            || !ListsOf<IIncomingGrainCallFilter>(ClientOf(runtime)).Any()
        )
        {
            yield return "Raft does not find the lists of grain call filters";
        }

        if (typeof(IClusterClient).Assembly.GetType($"Orleans.Runtime.{Tracing}OutgoingGrainCallFilter") is null)
        {
            yield return $"the names of the filters for tracing don't begin with {Tracing}";
        }
    }

    /// <summary>Wraps the filters of a silo. Called once, before Raft's first call.</summary>
    public static void Apply(IServiceProvider services, CallRejections rejections)
    {
        var runtime = services.GetRequiredService<IGrainReferenceRuntime>();
        if (services.GetServices<IOutgoingGrainCallFilter>().Any(IsTracing))
        {
            WrapAll<IOutgoingGrainCallFilter>(runtime, static (filter, _) =>
                IsTracing(filter) ? new UntracedOutgoing(filter) : filter
            );
        }

        if (services.GetServices<IIncomingGrainCallFilter>().Any())
        {
            WrapAll<IIncomingGrainCallFilter>(ClientOf(runtime), (filter, place) =>
            {
                var inner = IsTracing(filter) ? new UntracedIncoming(filter) : filter;
                return place == 0 ? new Watched(inner, rejections) : inner;
            });
        }
    }

    private static bool IsTracing(object filter) =>
        filter.GetType() is { Namespace: "Orleans.Runtime" } type
        && type.Name.StartsWith(Tracing, StringComparison.Ordinal);

    private static object? ClientOf(IGrainReferenceRuntime? runtime) =>
        runtime
            ?.GetType()
            .GetFields(Members)
            .FirstOrDefault(static field => field.FieldType.Name == "IRuntimeClient")
            ?.GetValue(runtime);

    // Each filter keeps its place, so a call that is under way passes every filter once.
    private static void WrapAll<TFilter>(object? owner, Func<TFilter, int, TFilter> wrap)
    {
        var filters = ListsOf<TFilter>(owner).Select(read => read(owner)).OfType<IList<TFilter>>().FirstOrDefault()
            ?? [];
        for (var place = 0; place < filters.Count; place++)
        {
            filters[place] = wrap(filters[place], place);
        }
    }

    // Properties come first: one may build its list when it is first read.
    private static IEnumerable<Func<object?, object?>> ListsOf<TFilter>(object? owner)
    {
        var type = owner?.GetType() ?? typeof(object);
        var list = typeof(IList<TFilter>);
        var properties = type.GetProperties(Members).Where(property => property.PropertyType.IsAssignableTo(list));
        var fields = type.GetFields(Members).Where(field => field.FieldType.IsAssignableTo(list));
        return properties
            .Select(static property => (Func<object?, object?>)property.GetValue)
            .Concat(fields.Select(static field => (Func<object?, object?>)field.GetValue));
    }

    private sealed class UntracedOutgoing(IOutgoingGrainCallFilter tracing) : IOutgoingGrainCallFilter
    {
        public Task Invoke(IOutgoingGrainCallContext context) =>
            context.IsRaftInternalCall() ? context.Invoke() : tracing.Invoke(context);
    }

    private sealed class UntracedIncoming(IIncomingGrainCallFilter tracing) : IIncomingGrainCallFilter
    {
        public Task Invoke(IIncomingGrainCallContext context) =>
            context.IsRaftInternalCall() ? context.Invoke() : tracing.Invoke(context);
    }

    private sealed class Watched(IIncomingGrainCallFilter outermost, CallRejections rejections)
        : IIncomingGrainCallFilter
    {
        public Task Invoke(IIncomingGrainCallContext context) =>
            context.Grain is RaftEndpoint && !ClientGuard.IsExternal(context.SourceId)
                ? WatchAsync(context)
                : outermost.Invoke(context);

        private async Task WatchAsync(IIncomingGrainCallContext context)
        {
            try
            {
                await outermost.Invoke(context);
            }
            catch (Exception failure) when (failure is not RaftException && CallRejections.IsRejection(failure))
            {
                var isBatch = context.MethodName == nameof(IRaftEndpoint.DeliverAsync);
                var description = rejections.OnRejectedHere(failure, isBatch);

                // The caller may lack the exception's type. A batch has no caller, and Orleans would log every one.
                context.Response = isBatch ? Response.Completed : throw new RaftException(description);
            }
        }
    }
}
