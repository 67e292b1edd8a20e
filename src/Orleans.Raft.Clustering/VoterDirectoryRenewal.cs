using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Opens a voter's directory, and renews it when it is damaged (docs/safety/damage.md#renewal). The rule is that of
/// a silo's own directory, applied to the voters' group: the files go only once the other voters are an intact
/// majority.
/// </summary>
/// <param name="settings">The voter's settings.</param>
/// <param name="open">Opens the directory as it is.</param>
/// <param name="loggers">For the log.</param>
internal sealed class VoterDirectoryRenewal(
    VoterSettings settings,
    Func<VoterSettings, ClusteringNode, CancellationToken, Task<Voter>> open,
    ILoggerFactory loggers
)
{
    /// <summary>Opens the voter. If its files are damaged and must stay, throws what the opening has met.</summary>
    public async Task<ILocalVoter> OpenAsync(ClusteringNode node, CancellationToken cancellationToken)
    {
        try
        {
            return Watch(await open(settings, node, cancellationToken).ConfigureAwait(false));
        }
        catch (Exception damage) when (settings.Files?.IsDamage(damage) is true)
        {
            // Until it has a store, the process connects to the other voters like a silo that does not vote.
            node.Links.Start();
            if (!await NewCheck(node).ConfirmAtStartAsync(cancellationToken).ConfigureAwait(false))
            {
                throw;
            }

            return await Renew(damage.Message)(node, cancellationToken).ConfigureAwait(false);
        }
    }

    private RaftSiloSettings Describe(ClusteringNode node) =>
        Voter.NewSettings(settings, node, loggers.CreateLogger<Voter>());

    private RenewalCheck NewCheck(ClusteringNode node)
    {
        var own = Describe(node);
        var members = new VoterMembers(node);
        return new(own, members, new PeerClient(own, members, members, static _ => Task.FromResult(new PeerAnswer())));
    }

    // For a renewal that was just confirmed. The result continues where its last call has failed.
    private VoterOpener Renew(string damage)
    {
        var isConfirmed = true;
        var renewal = (string?)null;
        return async (node, token) =>
        {
            if (
                renewal is null
                && !isConfirmed
                && await NewCheck(node).FindObstacleAsync([], usableSince: null, token).ConfigureAwait(false)
                    is { } obstacle
            )
            {
                throw new InvalidOperationException($"it stays, because {obstacle.Reason}");
            }

            // The confirmation does not last: another voter may fail before the next attempt.
            isConfirmed = false;
            renewal ??= await DataDirectoryMonitor.SetAsideAsync(Describe(node), damage).ConfigureAwait(false);
            return Watch(await open(settings with { Renewal = renewal }, node, token).ConfigureAwait(false));
        };
    }

    private Voter Watch(Voter voter)
    {
        voter.Successor = AwaitAsync();
        return voter;

        async Task<VoterOpener> AwaitAsync() => Renew(await voter.Renewable.ConfigureAwait(false));
    }
}
