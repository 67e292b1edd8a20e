using System.Runtime.ExceptionServices;
using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <content>
/// Renews a damaged data directory (docs/safety/damage.md#renewal). A running silo closes its whole Raft, and opens
/// a new one on the emptied directory. To the other silos that is a restart with a new disk. Its grains stay active,
/// and their calls wait for the new groups.
/// </content>
internal sealed partial class LocalRaft
{
    // How long calls that are under way get before the old groups are closed.
    private static readonly TimeSpan CallLimit = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(5);

    // Throws the failure of the opening unless the other silos confirm that they have everything.
    private async Task RenewAtStartAsync(Exception damage, CancellationToken cancellationToken)
    {
        _lookup.Progress.WaitsFor =
            "its data directory is damaged, and it asks the other silos whether they have all data";
        if (!await NewCheck().ConfirmAtStartAsync(cancellationToken))
        {
            ExceptionDispatchInfo.Throw(damage);
        }

        _lookup.Progress.Renewal = await DataDirectoryMonitor.SetAsideAsync(_settings, damage.Message);
        await OpenStoresAsync(cancellationToken);
        Opened.StartReplicas(_endpoint!);
    }

    private RenewalCheck NewCheck() =>
        new(
            _settings,
            _silos,
            new PeerClient(_settings, _silos, NewPeers(), static _ => Task.FromResult(new PeerAnswer()))
        );

    private async Task RenewWhenDueAsync()
    {
        while (await Task.WhenAny(_closing.Task, Opened.Audit.Directory.Renewable) is Task<string> damage)
        {
            await CloseDamagedAsync(Opened);
            while (!_closing.Task.IsCompleted && !await TryReopenAsync(await damage))
            {
                await _closing.Task.CompletesWithinAsync(RetryPause, _settings.Time, CancellationToken.None);
            }
        }
    }

    private async Task CloseDamagedAsync(RaftSilo damaged)
    {
        damaged.IsInService = false;
        await TryAsync(() => damaged.Exit.HandOverAsync(CancellationToken.None));

        // The new store must not be taken for the one that this process has registered.
        _settings = _settings with { Process = Platform.Current.NewGuid() };
        ForgetGroups();
        var deadline = Deadline.After(CallLimit, _settings.Time);
        await deadline.UntilAsync(
            () => damaged.Groups.All.All(static group => group.Client.IsIdle),
            _settings.TickInterval,
            CancellationToken.None
        );

        await TryAsync(damaged.CloseAsync);
    }

    // Handles of groups look for them again, and wait until the new stores have them.
    private void ForgetGroups()
    {
        var former = _lookup;
        _lookup = new Lookup(_settings);
        _lookup.Progress.WaitsFor = "it is replacing its damaged data directory";
        foreach (var group in former.Groups.All)
        {
            group.IsReplaced = true;
        }
    }

    // A damaged store often can't save its last rows, which are not needed. If it has stayed open, the next step fails.
    private async Task TryAsync(Func<Task> closing)
    {
        try
        {
            await closing();
        }
        catch (Exception exception)
        {
            RoundLoop.LogFailed(_settings.Logger, Silo, "closing the stores", exception);
        }
    }

    private async Task<bool> TryReopenAsync(string damage)
    {
        try
        {
            // The confirmation does not last: another silo may have failed since the last attempt.
            if (
                _renewalFailure is not null
                && _lookup.Progress.Renewal is null
                && await NewCheck().FindObstacleAsync([], usableSince: null, CancellationToken.None) is { } obstacle
            )
            {
                _renewalFailure = $"its damaged data directory stays, because {obstacle.Reason}";
                return false;
            }

            _lookup.Progress.Renewal ??= await DataDirectoryMonitor.SetAsideAsync(_settings, damage);
            await OpenStoresAsync(CancellationToken.None);
            Opened.StartReplicas(_endpoint!);
            Opened.Start();
            Opened.IsInService = _isInService;
            _renewalFailure = null;
            return true;
        }
        catch (Exception exception)
        {
            _renewalFailure = $"its damaged data directory can't be replaced: {exception.Message}";
            RoundLoop.LogFailed(_settings.Logger, Silo, "replacing the damaged data directory", exception);
            return false;
        }
    }
}
