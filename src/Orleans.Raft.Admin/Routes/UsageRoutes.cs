using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Admin;

/// <summary>The busiest and the largest states, the states by grain type, and what fills the disks.</summary>
internal sealed class UsageRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes => [AdminRoute.Get("usage", ReadAsync)];

    private static async Task<object?> ReadAsync(AdminCall call)
    {
        // Starts the counts that are due, and waits for those of small groups.
        await GroupStatistics.ReadAsync(call.Silo, call.Aborted);
        var (answers, silent) = await call.Silo.SurveyAsync<SiloUsage>(AdminRequestKind.Usage);
        var silos = answers.Values;
        var keys = new GrainKeys(call.Silo.Services);
        var classes = call.Silo.Services.GetService<GrainClasses>()?.Look();
        var countable = call
            .Silo.Status.Known.Where(id => call.Silo.Local.HasSlots(id.Name))
            .Select(id => id.ToString());
        var kinds = SiloUsage.Sum(silos.SelectMany(one => one.Kinds)).ToArray();
        var unclaimed = Array.FindAll(kinds, one =>
            classes is not null
            && classes.WhyNeeded(GrainType.Create(one.Type)) is null
            && StateStore.IsProvider(call.Silo.Services, one.Provider)
        );
        var removed = new Dictionary<string, Func<GrainType, bool>>(StringComparer.Ordinal);
        foreach (var provider in unclaimed.Select(static one => one.Provider).Distinct())
        {
            removed[provider] = await FindRemovedAsync(
                new StateStore(call.Silo.Services, provider),
                classes!,
                call.Aborted
            );
        }

        return new
        {
            Busiest = SiloUsage
                .SumBusiest(silos.SelectMany(one => one.Busiest))
                .Select(one => new
                {
                    State = Describe(one),
                    WritesPerSecond = Math.Round(one.Writes, 1),
                    ReadsPerSecond = Math.Round(one.Reads, 1),
                }),
            Loads = SiloUsage.Sum(silos.SelectMany(one => one.Loads ?? [])),
            Largest = SiloUsage
                .SumLargest(silos.SelectMany(one => one.Largest))
                .Select(one => new { State = Describe(one), one.Bytes }),
            Types = kinds.Select(one => new
            {
                one.Provider,
                one.Type,
                one.Name,
                one.States,
                one.Bytes,
                IsOrphaned = unclaimed.Contains(one) && removed[one.Provider](GrainType.Create(one.Type)),
            }),
            Parts = SiloUsage.Sum(silos.SelectMany(one => one.Parts)),
            Disks = answers
                .OrderBy(one => one.Key, StringComparer.Ordinal)
                .Select(one => new
                {
                    Silo = one.Key,
                    Log = one.Value.Folders.GetValueOrDefault("log"),
                    State = one.Value.Folders.GetValueOrDefault("state"),
                    Evidence = one.Value.Folders.GetValueOrDefault("damaged"),
                    Other = one
                        .Value.Folders.Where(folder => folder.Key is not ("log" or "state" or "damaged"))
                        .Sum(folder => folder.Value),
                }),
            Uncounted = countable.Except(silos.SelectMany(one => one.Counted)).Count(),
            Silent = silent,
        };

        object Describe(StateUsage usage)
        {
            var view = StateView.Of(StateId.Parse(usage.Id), keys);
            return call.Caller.Rights.HasFlag(AdminRights.States)
                ? new
                {
                    view.Provider,
                    view.Type,
                    view.Name,
                    view.Id,
                    view.Key,
                    view.ProgramKey,
                    view.KeyKind,
                }
                : new
                {
                    view.Provider,
                    view.Type,
                    view.Name,
                };
        }
    }

    // The page must also open while a group is unavailable.
    private static async Task<Func<GrainType, bool>> FindRemovedAsync(
        StateStore store,
        GrainClasses.View classes,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await store.FindRemovedAsync(classes, cancellationToken);
        }
        catch (RaftUnavailableException)
        {
            return classes.KnowsClass;
        }
    }
}
