using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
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
        var limit = (int)call.Number("limit", 1, StateRoutes.MaxLimit, StateRoutes.DefaultLimit);
        var after = call.Optional("after");
        var keys = new GrainKeys(call.Silo.Services);
        var written = call.Optional("programKey");
        var found = storage is null
            ? []
            : await storage
                .SummarizeAsync(call.Optional("prefix"), after, call.Aborted)
                .Where(journal => journal.Id != after)
                .Where(journal =>
                    written is null || (keys.Parse(journal.Id) is var (type, key) && keys.Matches(type, key, written))
                )
                .Take(limit + 1)
                .ToListAsync(call.Aborted);
        return new
        {
            Storages = names,
            Storage = storage?.Name,
            Journals = found.Take(limit).Select(journal => Describe(journal, keys)),
            Next = found.Count > limit ? found[limit - 1].Id : null,
        };
    }

    // The journal of a durable grain has the grain's id.
    private static object Describe(JournalSummary journal, GrainKeys keys)
    {
        var grain = keys.Parse(journal.Id);
        return new
        {
            journal.Id,
            journal.Bytes,
            journal.Appends,
            journal.Format,
            journal.Properties,
            ProgramKey = grain is var (type, key) ? keys.ProgramKeyOf(type, key) : null,
            KeyKind = grain is null ? default(KeyKind?) : keys.KindOf(grain.Value.Type),
        };
    }
}
