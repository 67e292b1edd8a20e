using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Renews the lease of a silo that uses another clustering provider. There no eviction waits for a lease, but none comes
/// before several probes have failed. So the silo extends its own lease as long as it has run without a pause and hears
/// another silo. Once it was out of touch, only its row in the membership table renews the lease. An outage of the
/// table's database therefore stops no silo that stays in touch (docs/safety/voters.md#other-providers).
/// </summary>
/// <param name="lease">This silo's lease.</param>
/// <param name="table">The other provider's table.</param>
/// <param name="membership">Orleans' own view.</param>
/// <param name="self">This silo.</param>
/// <param name="silenceOf">The time since a silo's last message; null if no open connection has brought one.</param>
/// <param name="time">For waits.</param>
/// <param name="logger">For reads that fail.</param>
internal sealed partial class ContactMonitor(
    SiloLease lease,
    IMembershipTable table,
    IClusterMembershipService membership,
    SiloAddress self,
    Func<SiloAddress, TimeSpan?> silenceOf,
    TimeProvider time,
    ILogger<ContactMonitor> logger
) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private static readonly TimeSpan MinLease = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stopping = new();
    private Task _watching = Task.CompletedTask;

    /// <summary>
    /// Half of the shortest time in which Orleans evicts. Silence is noticed after one half, and the lease lasts the other.
    /// </summary>
    public static TimeSpan LeaseFor(ClusterMembershipOptions options)
    {
        var probe = options.MinProbeTimeout < options.ProbeTimeout ? options.MinProbeTimeout : options.ProbeTimeout;
        var half = probe * options.NumMissedProbesLimit / 2;
        return half > MinLease ? half : MinLease;
    }

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(ContactMonitor), ServiceLifecycleStage.ApplicationServices, Start, StopAsync);

    /// <summary>Orleans does not stop a silo whose start has failed.</summary>
    public void Dispose() => _stopping.Cancel();

    private Task Start(CancellationToken cancellationToken)
    {
        // The silo has just written its row.
        lease.Confirm(lease.Now());
        _watching = Task.Run(WatchAsync, CancellationToken.None);
        return Task.CompletedTask;
    }

    private async Task StopAsync(CancellationToken cancellationToken)
    {
        lease.End("This silo has stopped.");
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _watching.ConfigureAwait(false);
    }

    private async Task WatchAsync()
    {
        while (!_stopping.IsCancellationRequested && !lease.IsOver)
        {
            var asked = lease.Now();
            if (lease.IsValid && HearsOthers())
            {
                lease.Confirm(asked);
            }
            else
            {
                await AskTableAsync(asked).ConfigureAwait(false);
            }

            await Task.Delay(LeaseKeeper.Pause(lease.Length), time, _stopping.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private bool HearsOthers()
    {
        var others = membership
            .CurrentSnapshot.Members.Values.Where(silo =>
                silo.Status is SiloStatus.Active && !silo.SiloAddress.Equals(self)
            )
            .ToList();
        return others.Count == 0 || others.Exists(silo => silenceOf(silo.SiloAddress) < lease.Length);
    }

    private async Task AskTableAsync(long asked)
    {
        using var limit = new CancellationTokenSource(lease.Length, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, _stopping.Token);
        try
        {
            var found = await table.ReadRowAsync(self, either.Token).ConfigureAwait(false);
            if (found.TryGet(self) is not { } row)
            {
                lease.RecordFailure(asked, "the table has no row for this silo");
            }
            else if (row.Item1.Status is SiloStatus.Dead)
            {
                // Orleans stops any silo that finds itself dead in the table.
                lease.End("This silo was declared dead.");
                membership.Refresh(default, _stopping.Token).AsTask().Ignore();
            }
            else
            {
                lease.Confirm(asked);
            }
        }
        catch (Exception failure)
        {
            lease.RecordFailure(asked, failure.Message);
            LogTrouble(failure);
        }
    }

    [LoggerMessage(EventId = 1, Level = LogLevel.Debug, Message = "The membership table has not confirmed this silo")]
    private partial void LogTrouble(Exception failure);
}
