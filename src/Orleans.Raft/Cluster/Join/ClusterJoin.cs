using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Finds or creates the cluster to which a silo belongs. Refuses a silo that must not take part: one whose name is in
/// use, or whose data belongs to another cluster.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="store">Its store.</param>
/// <param name="record">Its record, which names the cluster.</param>
/// <param name="members">Knows the other silos.</param>
/// <param name="peers">Sends them requests.</param>
/// <param name="progress">Receives what the silo waits for.</param>
internal sealed partial class ClusterJoin(
    RaftSiloSettings settings,
    ILogStore store,
    SiloRecord record,
    IClusterMembers members,
    PeerClient peers,
    SiloJoinProgress progress
)
{
    private readonly ILogger _logger = settings.Logger;

    private readonly Bootstrapper _bootstrapper = new(settings, store.Identity, members, peers)
    {
        // Other silos may ask before the record has been read.
        IsRenewing = progress.Renewal is not null,
    };

    /// <summary>Reads the silo's record, and whether a renewal of its directory is under way.</summary>
    public async Task OpenAsync(CancellationToken cancellationToken)
    {
        _bootstrapper.IsRenewing |= settings.Files?.IsRenewing() is true;
        await record.OpenAsync(cancellationToken);
        if (settings.HasFixedSilos)
        {
            // Only in the voters' group, which holds no states and is created anew after every recovery.
            record.SetAsideIfUnused();
        }

        if (record.Genesis is not null)
        {
            settings.Files?.EndRenewal();
        }
    }

    /// <summary>What this silo answers others that look for the cluster.</summary>
    public BootstrapAnswer Answer() => _bootstrapper.Answer(record.Genesis, settings.Families.Keys);

    /// <summary>Waits until the silo belongs to a cluster and has stored that on its disk.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        // The first rounds often come a moment before this silo is in the membership table.
        var pauses = new Backoff(settings.TickInterval / 5, settings.TickInterval * 5);
        var lines = new StartLogPolicy();
        for (var round = 0; ; round++)
        {
            var outcome = await _bootstrapper.AskRoundAsync();
            if (outcome.Genesis is { } genesis)
            {
                // Syncs the genesis before this silo sends it to another silo, and before this silo votes.
                await record.CreateAsync(genesis, stopping);
                settings.Files?.EndRenewal();
                if (
                    genesis.Silos.Any(founder =>
                        founder.Silo == settings.Silo && founder.Store != store.Identity.StoreId
                    )
                )
                {
                    // A later silo that has lost its directory is recognized by the catalog, at its registration.
                    LogFounderLost(settings.Silo, genesis.Incarnation);
                }

                LogBootstrapped(settings.Silo, genesis.Incarnation, outcome.IsNew, genesis.Silos.Length);
                return;
            }

            var reason =
                outcome.WaitsFor
                + (string.IsNullOrEmpty(outcome.Cause) ? "" : $". Cause: {outcome.Cause.TrimEnd('.')}");
            progress.WaitsFor = reason;
            if (lines.HasNews(outcome.WaitsFor!, isLasting: false, settings.Clock.Now, out var isWarning))
            {
                var level = isWarning ? LogLevel.Warning : LogLevel.Information;
                LogWaits(level, settings.Silo, reason);
            }

            await Task.Delay(pauses.After(round), settings.Time, stopping);
        }
    }

    /// <summary>
    /// Why this silo must stop because another silo of its name was there first; null if there is none. The silo stops
    /// before it has sent anything. On a copied directory it would have a later opening but older data, and the cluster
    /// would take it for the silo's next incarnation. On an empty directory it would attract grains that it can't
    /// serve, and messages that are meant for the first silo.
    /// </summary>
    public async Task<string?> FindDuplicateAsync()
    {
        if (members.EarlierDuplicate is not { } other)
        {
            return null;
        }

        var answer = await peers.AskAtAsync(other, new PeerRequest { Bootstrap = true }, TimeSpan.FromSeconds(1));
        if (answer?.Bootstrap is not { } found)
        {
            // A former process of this silo that membership has not noticed to be gone.
            LogDuplicateSilent(settings.Silo, other, answer?.Failure ?? "it runs without Raft");
            return null;
        }

        var storeId = found.Store.ToIdentity();
        return $"A silo called {settings.Silo} runs already, at {other}. "
            + (
                storeId == store.Identity.StoreId
                    ? $"Both have the store {storeId:N}: this one's directory, {settings.DataDirectory}, is a copy, "
                        + $"which lacks what the original acknowledged since. Empty it, and give this silo "
                        + "a name of its own (SiloOptions.SiloName)."
                    : "Each silo has a name of its own (SiloOptions.SiloName), to which its data belongs. If this "
                        + "one is to take the other's place, stop the other first."
            );
    }

    /// <summary>
    /// Why this silo has to stop because silos with another version of the protocol run; null if none does. Silos
    /// of two versions would form two clusters.
    /// </summary>
    public Task<string?> FindOtherProtocolAsync() => _bootstrapper.FindOtherProtocolAsync(members.ActiveOthers);

    /// <summary>
    /// Why this silo has to go because the others belong to another cluster or release; null if they don't. Two silos
    /// of one Orleans cluster must never serve different data under one name (docs/safety/history.md#one-cluster).
    /// </summary>
    public async Task<string?> FindOtherClusterAsync()
    {
        // Runs both checks concurrently, since each waits for silos that do not answer.
        var release = _bootstrapper.FindOtherProtocolAsync();
        return record.Genesis is { } mine && await _bootstrapper.FindOtherClusterAsync(mine) is { } theirs
            ? $"The silo {settings.Silo} belongs to the Raft cluster {mine.Incarnation}, and silos of this Orleans "
                + $"cluster to {theirs.Incarnation}. They hold different data under the same names. Was "
                + "RaftOptions.InitialSilos empty on one of them, or another one? Both may be in use, so "
                + "first check this silo's ClusterId, its membership table and the volume that it has mounted. "
                + "If the two "
                + "were meant to be one, move the directories of the one that you don't need aside."
            : await release;
    }

    /// <summary>Whether this silo is about to take part in creating a cluster.</summary>
    public async Task<bool> WouldFoundAsync() => record.Genesis is null && await _bootstrapper.WouldFoundAsync();

    /// <summary>Whether this silo or an active one belongs to a cluster.</summary>
    public async Task<bool> FindsClusterAsync() =>
        record.Genesis is not null || await _bootstrapper.FindsGenesisAsync();

    /// <summary>Warns where the cluster began with other silos than this one is configured with.</summary>
    public void CompareInitialSilos()
    {
        if (settings.InitialSilos.Count == 0 && settings.Voters.Count > 0)
        {
            // Nothing to compare: no initial silos are configured, and the list of voters may change.
            return;
        }

        if (Bootstrapper.IsOther(record.Value.Genesis, settings.InitialSilos))
        {
            LogInitialSilosDiffer(
                settings.Silo,
                string.Join(", ", settings.InitialSilos),
                string.Join(", ", record.Value.Genesis.Silos.Select(silo => silo.Silo))
            );
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.Bootstrapped,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: belongs to the cluster {Incarnation} of {Founders} founders; written here: {IsNew}."
    )]
    private partial void LogBootstrapped(string silo, Guid incarnation, bool isNew, int founders);

    [LoggerMessage(
        EventId = (int)RaftEvent.WaitsForBootstrap,
        Message = "Raft on {Silo}: waits for the cluster to be bootstrapped: {Reason}."
    )]
    private partial void LogWaits(LogLevel level, string silo, string reason);

    [LoggerMessage(
        EventId = (int)RaftEvent.InitialSilosDiffer,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: RaftOptions.InitialSilos is [{Configured}]; the cluster was bootstrapped with [{Initial}], "
            + "which stays in force. The option is read at the bootstrap only."
    )]
    private partial void LogInitialSilosDiffer(string silo, string configured, string initial);

    [LoggerMessage(
        EventId = (int)RaftEvent.NoFounder,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: a silo of this name founded the cluster {Incarnation} with another store, so "
            + "its directory was lost or replaced. It holds no replicas yet."
    )]
    private partial void LogFounderLost(string silo, Guid incarnation);

    [LoggerMessage(
        EventId = (int)RaftEvent.DoubleSilent,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: membership shows another silo of this name at {Other}, which does not answer and "
            + "is taken for this one's former process: {Reason}"
    )]
    private partial void LogDuplicateSilent(string silo, string other, string reason);
}
