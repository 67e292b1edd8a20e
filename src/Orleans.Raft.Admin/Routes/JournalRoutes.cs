using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Admin;

/// <summary>Lists journals with their sizes and properties.</summary>
internal sealed class JournalRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes => [new("GET", "journals", AdminRights.States, ListAsync)];

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var all = call.Silo.Services.GetServices<IJournalList>().OrderBy(static one => one.Name != "Default").ToArray();
        var names = Array.ConvertAll(all, static one => one.Name);
        var storage = call.Optional("storage") is { } name
            ? Array.Find(all, one => one.Name == name)
                ?? throw new AdminException(404, $"There is no Raft storage of journals named '{name}'.")
            : all.FirstOrDefault();
        var (limit, after) = (
            (int)call.Number("limit", 1, StateRoutes.MaxLimit, StateRoutes.DefaultLimit),
            call.Optional("after")
        );
        var found = storage is null
            ? []
            : await storage
                .SummarizeAsync(call.Optional("prefix"), after, call.Aborted)
                .Where(journal => journal.Id != after)
                .Take(limit + 1)
                .ToListAsync(call.Aborted);
        return new
        {
            Storages = names,
            Storage = storage?.Name,
            Journals = found.Take(limit),
            Next = found.Count > limit ? found[limit - 1].Id : null,
        };
    }
}
