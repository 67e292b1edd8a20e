using System.Text.Json.Nodes;

namespace Orleans.Raft.Admin;

/// <summary>What a bug report needs from each silo.</summary>
internal sealed class DiagnosticRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes => [AdminRoute.Get("diagnostics", ReadAsync)];

    private static async Task<object?> ReadAsync(AdminCall call)
    {
        // A silo that has not opened its store knows no other silo, and still describes itself.
        var (answers, silent) = call.Silo.Local.IsOpen
            ? await call.Silo.PollAsync<JsonObject>(AdminRequestKind.Diagnostics)
            : ([], []);
        var own = call.Silo.Local.Silo;
        if (!answers.ContainsKey(own))
        {
            answers[own] = (await call.Silo.AskAsync<JsonObject>(own, AdminRequestKind.Diagnostics, ""))!;
        }

        return new { Silos = answers, Silent = silent.Where(silo => silo != own) };
    }
}
