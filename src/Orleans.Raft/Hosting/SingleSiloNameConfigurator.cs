using System.Text.RegularExpressions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Gives a single silo without a configured name the fixed name <c>silo</c>: Orleans' own default is random in every
/// process, and with it every restart would look like another silo.
/// </summary>
internal sealed partial class SingleSiloNameConfigurator(IOptions<RaftOptions> raft, ClusteringVoters? voters = null)
    : IPostConfigureOptions<SiloOptions>
{
    /// <inheritdoc/>
    public void PostConfigure(string? name, SiloOptions options)
    {
        if (
            raft.Value is { InitialSilos.Count: 0, InMemory: false }
            && voters is not { Names.Count: > 1 }
            && (string.IsNullOrEmpty(options.SiloName) || IsRandom(options.SiloName))
        )
        {
            options.SiloName = RaftOptions.UnnamedSilo;
        }
    }

    /// <summary>True for a name that Orleans draws when none is set. <c>Silo_0</c> is a name like any other.</summary>
    public static bool IsRandom(string? siloName) => siloName is not null && RandomName().IsMatch(siloName);

    [GeneratedRegex("^Silo_[0-9a-f]{5}$", RegexOptions.CultureInvariant)]
    private static partial Regex RandomName();
}
