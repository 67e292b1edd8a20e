using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Turns <see cref="RaftClusteringOptions.EvictAfter"/> into Orleans' settings. Orleans votes against a silo after
/// three missed probes, unless an open connection has brought data within three times <c>MaxProbeTimeout</c>. So
/// frequent probes find a crash, which closes the connections, and that window spares a silo that is only busy or
/// paused. <c>IAmAliveTablePublishTimeout</c> stays as it is: a silo with a shorter one takes the others for stale,
/// sends them no gossip, and evicts with a single vote.
/// </summary>
/// <remarks>
/// It acts as a validator because those run after every <c>PostConfigure</c>, and so see all of the application's own
/// settings. A mixture of those and these could fail Orleans' validation.
/// </remarks>
internal sealed class ProbeSettings(
    IOptions<RaftClusteringOptions> clustering,
    IOptions<RaftOptions> raft,
    OrleansConnections connections
) : IValidateOptions<ClusterMembershipOptions>
{
    private static readonly ClusterMembershipOptions Defaults = new();
    private static readonly TimeSpan FirstProbe = TimeSpan.FromSeconds(1);

    // An evicted silo gets no gossip, and serves until it next reads the table.
    private static readonly TimeSpan Refresh = TimeSpan.FromSeconds(5);

    /// <summary>The time in force once Orleans' options exist; null if <see cref="Obstacle"/> keeps it from applying.</summary>
    public TimeSpan? EvictAfter { get; private set; }

    /// <summary>Why Orleans' settings were left alone.</summary>
    public string? Obstacle { get; private set; }

    /// <summary>Whether the application has chosen a time.</summary>
    public bool IsChosen => clustering.Value.EvictAfter is not null;

    /// <inheritdoc/>
    public ValidateOptionsResult Validate(string? name, ClusterMembershipOptions options)
    {
        if (name != Options.DefaultName || (Obstacle = FindObstacle(options)) is not null)
        {
            return ValidateOptionsResult.Skip;
        }

        EvictAfter = clustering.Value.EvictAfter ?? RaftClusteringOptions.DefaultEvictAfter;
        var longest = EvictAfter.Value / options.NumMissedProbesLimit;
        options.ProbeTimeout = FirstProbe;
        options.MinProbeTimeout = FirstProbe / 2;

        // A time that is too short must get the error of its own validator, not that of Orleans'.
        options.MaxProbeTimeout = longest > FirstProbe ? longest : FirstProbe;
        if (options.TableRefreshTimeout == Defaults.TableRefreshTimeout)
        {
            options.TableRefreshTimeout = Refresh;
        }

        return ValidateOptionsResult.Success;
    }

    private static object ProbesOf(ClusterMembershipOptions options) =>
        (
            options.ProbeTimeout,
            options.MinProbeTimeout,
            options.MaxProbeTimeout,
            options.NumMissedProbesLimit,
            options.EnableConnectionLivenessCheck,
            options.LivenessEnabled
        );

    private string? FindObstacle(ClusterMembershipOptions options)
    {
        if (!ProbesOf(options).Equals(ProbesOf(Defaults)))
        {
            return "the application sets the probes of ClusterMembershipOptions";
        }

        if (raft.Value.SilentConnectionTimeout is not null)
        {
            return "the application sets RaftOptions.SilentConnectionTimeout";
        }

        return !connections.AreKnown ? "this release of Orleans has other internals" : null;
    }
}
