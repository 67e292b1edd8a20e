using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Raft.Replication;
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
internal static partial class FilterWrapping
{
    private const BindingFlags Members = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    /// <summary>Wraps the filters of a silo. Called once, before Raft's first call.</summary>
    public static void Apply(IServiceProvider services, CallRejections rejections, ILogger logger)
    {
        var runtime = services.GetRequiredService<IGrainReferenceRuntime>();
        if (services.GetServices<IOutgoingGrainCallFilter>().Any(IsTracing))
        {
            WrapAll<IOutgoingGrainCallFilter>(runtime, logger, static (filter, _) =>
                IsTracing(filter) ? new UntracedOutgoing(filter) : filter
            );
        }

        if (services.GetServices<IIncomingGrainCallFilter>().Any())
        {
            var client = runtime
                .GetType()
                .GetFields(Members)
                .FirstOrDefault(static field => field.FieldType.Name == "IRuntimeClient");
            WrapAll<IIncomingGrainCallFilter>(client?.GetValue(runtime), logger, (filter, place) =>
            {
                var inner = IsTracing(filter) ? new UntracedIncoming(filter) : filter;
                return place == 0 ? new Watched(inner, rejections) : inner;
            });
        }
    }

    private static bool IsTracing(object filter) =>
        filter.GetType() is { Namespace: "Orleans.Runtime" } type
        && type.Name.StartsWith("ActivityPropagation", StringComparison.Ordinal);

    // Each filter keeps its place, so a call that is under way passes every filter once.
    private static void WrapAll<TFilter>(object? owner, ILogger logger, Func<TFilter, int, TFilter> wrap)
    {
        if (FindList<TFilter>(owner) is not { } filters)
        {
            LogNotFound(logger, typeof(TFilter).Name);
            return;
        }

        for (var place = 0; place < filters.Count; place++)
        {
            filters[place] = wrap(filters[place], place);
        }
    }

    // Properties come first: one may build its list when it is first read.
    private static IList<TFilter>? FindList<TFilter>(object? owner)
    {
        var (type, list) = (owner?.GetType() ?? typeof(object), typeof(IList<TFilter>));
        var properties = type.GetProperties(Members).Where(property => property.PropertyType.IsAssignableTo(list));
        var fields = type.GetFields(Members).Where(field => field.FieldType.IsAssignableTo(list));
        return properties
            .Select(property => property.GetValue(owner))
            .Concat(fields.Select(field => field.GetValue(owner)))
            .OfType<IList<TFilter>>()
            .FirstOrDefault();
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.FiltersNotFound,
        Level = LogLevel.Warning,
        Message = "Raft does not find the list of {Filters} in this version of Orleans. Its calls between silos may be "
            + "traced, and errors may not name a filter that rejects them. Upgrade Orleans.Raft."
    )]
    private static partial void LogNotFound(ILogger logger, string filters);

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
