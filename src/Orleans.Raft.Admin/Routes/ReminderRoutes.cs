using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Admin;

/// <summary>Lists reminders. They are stored by the hash of their grain, so a search reads all of them.</summary>
internal sealed class ReminderRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes => [new("GET", "reminders", AdminRights.States, ListAsync)];

    private static async Task<object?> ListAsync(AdminCall call)
    {
        if (call.Silo.Services.GetService<IRaftReminderCatalog>() is not { } catalog)
        {
            return new
            {
                IsEnabled = false,
                Reminders = Array.Empty<object>(),
                Next = (string?)null,
            };
        }

        var type = call.Optional("type");
        var prefix = call.Optional("prefix") ?? "";
        var keys = new GrainKeys(call.Silo.Services);
        var written = call.Optional("programKey");
        var limit = (int)call.Number("limit", 1, StateRoutes.MaxLimit, StateRoutes.DefaultLimit);
        var skipped = (int)call.Number("after", 0, int.MaxValue - StateRoutes.MaxLimit, fallback: 0);
        var found = await catalog
            .ExportAsync(call.Aborted)
            .Where(entry => type is null || entry.GrainId.Type.ToString() == type)
            .Where(entry => $"{entry.GrainId.Key}".StartsWith(prefix, StringComparison.Ordinal))
            .Where(entry => written is null || keys.Matches($"{entry.GrainId.Type}", $"{entry.GrainId.Key}", written))
            .Skip(skipped)
            .Take(limit + 1)
            .ToListAsync(call.Aborted);
        var classes = call.Silo.Services.GetService<GrainClasses>()?.Look();
        var now = call.Silo.Time.GetUtcNow().UtcDateTime;
        return new
        {
            IsEnabled = true,
            Reminders = found
                .Take(limit)
                .Select(entry => new
                {
                    Type = $"{entry.GrainId.Type}",
                    Key = $"{entry.GrainId.Key}",
                    ProgramKey = keys.ProgramKeyOf($"{entry.GrainId.Type}", $"{entry.GrainId.Key}"),
                    KeyKind = keys.KindOf($"{entry.GrainId.Type}"),
                    Name = entry.ReminderName,
                    entry.StartAt,
                    entry.Period,
                    NextDue = NextDue(entry, now),
                    IsOrphaned = classes is not null && classes.WhyNeeded(entry.GrainId.Type) is null,
                }),
            Next = found.Count > limit ? $"{skipped + limit}" : null,
        };
    }

    private static DateTime? NextDue(ReminderEntry entry, DateTime now)
    {
        if (entry.StartAt >= now)
        {
            return entry.StartAt;
        }

        if (entry.Period <= TimeSpan.Zero || entry.Period > DateTime.MaxValue - now)
        {
            return null;
        }

        return now.AddTicks(entry.Period.Ticks - ((now - entry.StartAt).Ticks % entry.Period.Ticks));
    }
}
