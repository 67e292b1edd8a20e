using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>Finds, counts and deletes all that the silo's features store for the grains of an erasure.</summary>
internal sealed class ErasedItems(
    Deferred<IEnumerable<ErasedStates>> providers,
    Deferred<IEnumerable<EventEraser>> streamProviders,
    Deferred<IEnumerable<IJournalList>> journals,
    Deferred<IEnumerable<IOrphanSource>> orphanSources
)
{
    public ErasedStates[] Providers => field ??= [.. providers.Value];

    public EventEraser[] StreamProviders => field ??= [.. streamProviders.Value];

    public IEnumerable<IJournalList> Journals => journals.Value;

    public IEnumerable<IOrphanSource> OrphanSources => orphanSources.Value;

    /// <summary>Counts all but the events, and passes the grain of each item to an action.</summary>
    public async Task<RaftErasedItems[]> CountAsync(
        ErasureTarget target,
        Action<GrainId>? onFound,
        CancellationToken cancellationToken
    )
    {
        var found = new List<RaftErasedItems>();
        foreach (var (kind, items) in SourcesOf(target, cancellationToken))
        {
            await foreach (var (type, count) in items.CountBy(TypeOf))
            {
                found.Add(new(kind, $"{type}", count));
            }
        }

        return
        [
            .. found.GroupBy(
                static one => one with { Count = 0 },
                static (key, same) => key with { Count = same.Sum(static one => one.Count) }
            ),
        ];

        GrainType TypeOf(GrainItem item)
        {
            onFound?.Invoke(item.Grain);
            return item.Type;
        }
    }

    /// <summary>Deletes all but the events, and returns how many items it has found.</summary>
    public async Task<long> DeleteAsync(ErasureTarget target, CancellationToken cancellationToken)
    {
        var found = 0L;
        foreach (var (_, items) in SourcesOf(target, cancellationToken))
        {
            var done = await ImportRun.RunAsync(
                items,
                static async (item, token) =>
                    await item.DeleteAsync(token) ? ImportOutcome.Cleared : ImportOutcome.Kept,
                progress: null,
                cancellationToken
            );
            found += done.Read;
        }

        return found;
    }

    /// <summary>Returns when the groups of states and journals no longer have anything of what was deleted.</summary>
    public Task RemoveLeftoversAsync(ErasureTarget target, CancellationToken cancellationToken) =>
        Task.WhenAll([
            .. Providers.Select(provider => provider.AwaitLeftoversAsync(cancellationToken)),
            .. Journals.Select(list => list.RemoveLeftoversAsync(target.Covers, cancellationToken)),
        ]);

    /// <summary>Counts the events, and erases them if it is to.</summary>
    public async Task<RaftErasedItems[]> VisitEventsAsync(
        ErasureTarget target,
        bool erases,
        CancellationToken cancellationToken
    )
    {
        var found = new List<RaftErasedItems>();
        foreach (var provider in StreamProviders)
        {
            var streams = target.Streams.Where(one => one.Provider == provider.Name).Select(static one => one.Id);
            var filter = new EventFilter(streams.ToHashSet().Contains, target.Key, target.Covers);
            found.Add(new("events", provider.Name, await provider.VisitAsync(filter, erases, cancellationToken)));
        }

        return [.. found.Where(static one => one.Count > 0)];
    }

    // What activates grains comes first.
    private IEnumerable<(string Kind, IAsyncEnumerable<GrainItem> Items)> SourcesOf(
        ErasureTarget target,
        CancellationToken cancellationToken
    ) =>
        OrphanSources
            .Select(source => (Kind: source.Kind.Name, Items: source.ReadAsync(cancellationToken)))
            .Concat(Journals.Select(list => (Kind: "journals", Items: list.ReadItemsAsync(cancellationToken))))
            .Select(source => (source.Kind, source.Items.Where(item => target.Covers(item.Grain))))
            .Concat(Providers.Select(provider => ("states", provider.ReadAsync(target, cancellationToken))));
}
