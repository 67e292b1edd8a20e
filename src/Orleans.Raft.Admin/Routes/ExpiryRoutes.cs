using Microsoft.Extensions.DependencyInjection;

namespace Orleans.Raft.Admin;

/// <summary>How many states would expire, and the switch that pauses expiry.</summary>
internal sealed class ExpiryRoutes : IAdminRoutes
{
    private const int MostDays = 36_500;

    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("expiry", ReadAsync),
            AdminRoute.Post("expiry/pause", PauseAsync),
            AdminRoute.Post("expiry/resume", ResumeAsync),
        ];

    private static IRaftExpiryManagement ManagementOf(AdminCall call) =>
        call.Silo.Services.GetService<IRaftExpiryManagement>()
        ?? throw new AdminException(404, "This silo has no Raft grain storage, so nothing expires.");

    private static async Task<object?> ReadAsync(AdminCall call)
    {
        var days = call.Number("days", 0, MostDays, fallback: 1);
        var status = await ManagementOf(call).GetStatusAsync(TimeSpan.FromDays(days), call.Aborted);
        return new
        {
            status.IsPaused,
            status.PauseReason,
            status.Time,
            Days = days,
            Expiries = status.Expiries.Select(one => new
            {
                one.Provider,
                GrainType = one.GrainType.ToString(),
                one.StateName,
                ExpireAfterSeconds = one.ExpireAfter.TotalSeconds,
                one.Overdue,
                one.Upcoming,
                one.Total,
                one.Failed,

                // The reason may name a grain.
                Problem = one.Problem is null || call.Caller.Rights.HasFlag(AdminRights.States)
                    ? one.Problem
                    : "The expiry's index is not ready, or a group does not answer.",
            }),
        };
    }

    private static async Task<object?> PauseAsync(AdminCall call)
    {
        await ManagementOf(call).PauseAsync(call.Aborted);
        return new { Message = "Expiry is paused." };
    }

    private static async Task<object?> ResumeAsync(AdminCall call)
    {
        await ManagementOf(call).ResumeAsync(call.Aborted);
        return new { Message = "Expiry is resumed." };
    }
}
