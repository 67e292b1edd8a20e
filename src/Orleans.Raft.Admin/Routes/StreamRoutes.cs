using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.Admin;

/// <summary>Lists the queues of streams with their sizes and lags.</summary>
internal sealed class StreamRoutes : IAdminRoutes
{
    // The ids of lagging streams are often the keys of grains.
    public IEnumerable<AdminRoute> Routes => [new("GET", "streams", AdminRights.States, ListAsync)];

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var all = call
            .Silo.Services.GetServices<StreamQueues>()
            .OrderBy(static one => one.Name, StringComparer.Ordinal);
        var name = call.Optional("provider");
        var chosen = all.Where(one => name is null || one.Name == name).ToArray();
        if (name is not null && chosen.Length == 0)
        {
            throw new AdminException(404, $"There is no Raft stream provider named '{name}'.");
        }

        var queues = await Task.WhenAll(chosen.Select(provider => QueueReport.ReadAsync(provider, call.Aborted)));
        return new { Queues = queues.SelectMany(static reports => reports) };
    }
}
