using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Hosting;

/// <summary>
/// The category of the console's audit log. Most applications log only the warnings of <c>Orleans</c>, or of all
/// categories, so it does not begin with that word, and has a level of its own.
/// </summary>
internal static class AuditCategory
{
    public const string Name = "Raft.Admin.Audit";

    /// <summary>Adds the level, which <c>MapRaftAdmin</c> is too late for. A rule for the category overrides it.</summary>
    public static void AddTo(IServiceCollection services) =>
        services.Configure<LoggerFilterOptions>(static filters =>
            filters.Rules.Insert(0, new(providerName: null, Name, LogLevel.Information, filter: null))
        );
}
