using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Admin;

/// <summary>Searches all states, reminders, durable jobs and subscriptions for grain types that no running silo has.</summary>
internal sealed class OrphanSearchRoutes : IAdminRoutes
{
    // The tool and the console wait twice as long for an answer.
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    // Counting reads the states, and must leave time for the search.
    private static readonly TimeSpan CountLimit = Limit / 4;

    public IEnumerable<AdminRoute> Routes => [new("GET", "orphans", AdminRights.States, SearchAsync)];

    private static async Task<object?> SearchAsync(AdminCall call)
    {
        var services = call.Silo.Services;
        var classes = services.GetService<GrainClasses>()?.Look()
            ?? throw new AdminException(404, "This silo keeps nothing of grains in Raft. Ask a silo that does.");
        using var limit = new CancellationTokenSource(Limit, call.Silo.Time);
        await using var abort = call.Aborted.Register(limit.Cancel);
        var stores = StateStore
            .Select(services, null)
            .Where(store => ClusterMetadataStore.Of(services)?.Known.MoveOf(store.Provider) is not { IsWhole: false });
        (string Kind, Task<Orphan[]> Finding)[] searches =
        [
            .. stores.Select(store => ("states", FindAsync(store, classes, call.Silo.Time, limit.Token))),
            .. services
                .GetServices<IOrphanSource>()
                .Select(source => (source.Kind.Name, FindAsync(source, classes, limit.Token))),
        ];
        var orphans = new List<Orphan>();
        var unsearched = new List<(string Kind, string Reason)>();
        foreach (var (kind, finding) in searches)
        {
            try
            {
                orphans.AddRange(await finding.WaitAsync(limit.Token));
            }
            catch (Exception exception) when (exception is RaftException or OperationCanceledException)
            {
                var reason =
                    exception is RaftException
                        ? exception.Message
                        : $"The search has not ended within {Limit.TotalSeconds} s.";
                unsearched.Add((kind, reason));
            }
        }

        return new
        {
            Orphans = orphans,
            Searched = searches.Select(one => one.Kind).Except(unsearched.Select(one => one.Kind)),
            Unsearched = unsearched.DistinctBy(one => one.Kind).Select(one => new { one.Kind, one.Reason }),
        };
    }

    private static async Task<Orphan[]> FindAsync(
        StateStore store,
        GrainClasses.View classes,
        TimeProvider time,
        CancellationToken token
    )
    {
        var types = (await store.FindKindsAsync(null, token))
            .GroupBy(static kind => GrainClasses.DefinitionOf(GrainType.Create(kind.Type)))
            .Where(kinds => IsUnclaimed(kinds.Key, classes))
            .ToArray();
        var isRemoved = types is [] ? null : await store.FindRemovedAsync(classes, token);
        const string MadeUp =
            "No release is known to have had such a class, so the application may open these states itself.";
        using var counting = new CancellationTokenSource(CountLimit, time);
        var orphans = new List<Orphan>();
        foreach (var kinds in types)
        {
            var doubt = classes.WhyNeeded(kinds.Key) ?? (isRemoved!(kinds.Key) ? null : MadeUp);
            var count = await CountAsync(store, kinds, counting.Token);
            orphans.Add(new Orphan("states", $"{kinds.Key}", store.Provider, count, doubt));
        }

        return [.. orphans];
    }

    // Null if the time is over first.
    private static async Task<long?> CountAsync(StateStore store, IEnumerable<StateKind> kinds, CancellationToken limit)
    {
        try
        {
            return await kinds
                .ToAsyncEnumerable()
                .SelectMany(kind => store.ReadItemsAsync(kind, limit))
                .LongCountAsync(limit);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            return null;
        }
    }

    private static async Task<Orphan[]> FindAsync(
        IOrphanSource source,
        GrainClasses.View classes,
        CancellationToken token
    ) =>
        await source
            .ReadAsync(token)
            .CountBy(static item => GrainClasses.DefinitionOf(item.Type))
            .Where(one => IsUnclaimed(one.Key, classes))
            .Select(one => new Orphan(source.Kind.Name, $"{one.Key}", null, one.Value, classes.WhyNeeded(one.Key)))
            .ToArrayAsync(token);

    private static bool IsUnclaimed(GrainType type, GrainClasses.View classes) =>
        !GrainClasses.IsReserved(type) && !classes.RunsClass(type);

    /// <summary>The items of one kind whose grain type no running silo has.</summary>
    /// <param name="Kind">As in the route that deletes them.</param>
    /// <param name="Type">The grain type.</param>
    /// <param name="Provider">The storage provider of states.</param>
    /// <param name="Count">Their number; null if states are too many to count in time.</param>
    /// <param name="Doubt">Why they may still be needed; null if they are orphaned.</param>
    private sealed record Orphan(string Kind, string Type, string? Provider, long? Count, string? Doubt);
}
