using Microsoft.AspNetCore.Http;

namespace Orleans.Raft.Admin;

/// <summary>The health status, the end of an upgrade and of open ports, the caller's rights, the last hour and the metrics.</summary>
internal sealed class StatusRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("status", ReadStatusAsync),
            AdminRoute.Post("upgrade/finish", FinishUpgradeAsync),
            AdminRoute.Post("ports/close", ClosePortsAsync),
            AdminRoute.Get("access", call => Task.FromResult<object?>(Describe(call.Caller))),
            AdminRoute.Get("history", ReadHistoryAsync),
            AdminRoute.Get("metrics", call =>
                Task.FromResult<object?>(Results.Text(call.Silo.Metrics.Write(), RaftPrometheusExporter.ContentType))
            ),
        ];

    private static async Task<object?> ReadStatusAsync(AdminCall call)
    {
        var status = await call.Silo.Status.ReadStatusAsync(call.Aborted);
        return call.Optional("keys") == "false" || !call.Caller.Rights.HasFlag(AdminRights.States)
            ? status with
            {
                Problems = [.. status.Problems.Select(one => one with { Message = one.WithoutKeys ?? one.Message })],
            }
            : status;
    }

    private static async Task<object?> FinishUpgradeAsync(AdminCall call)
    {
        await call.Silo.Status.RequireCatalogAsync(call.Aborted);
        var isNew = await call.Silo.Management.FinishUpgradeAsync();
        return new { Message = isNew ? "The upgrade is finished." : "There is no upgrade to finish." };
    }

    private static async Task<object?> ClosePortsAsync(AdminCall call)
    {
        await call.Silo.Management.ClosePortsAsync();
        return new
        {
            Message = "The ports of all running silos are closed. A silo that is down learns it when it returns.",
        };
    }

    private static object Describe(Caller caller) =>
        new
        {
            Caller = caller.Name,
            CanChange = caller.Rights.HasFlag(AdminRights.Change),
            CanReadStates = caller.Rights.HasFlag(AdminRights.States),
        };

    private static async Task<object?> ReadHistoryAsync(AdminCall call)
    {
        var silos = await call.Silo.AskAllAsync<SiloSample[]>(AdminRequestKind.History);
        return new
        {
            Time = call.Silo.Time.GetUtcNow(),
            SiloHistory.IntervalSeconds,
            Silos = silos.Keys.Order(StringComparer.Ordinal),
            Points = call.Silo.ClusterHistory.Update(silos, call.Silo.Time.GetUtcNow(), call.Optional("silo")),
        };
    }
}
