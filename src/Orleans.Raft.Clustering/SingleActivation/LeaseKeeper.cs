using Microsoft.Extensions.Logging;
using Orleans.GrainDirectory;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Periodically asks the voters whether this silo was declared dead, and extends or ends its lease accordingly. Also
/// asks Orleans to write the status <c>Dead</c> for other silos that were declared dead, once their leases are over.
/// Every silo does this, so an eviction completes even if the silo that began it stops.
/// </summary>
internal sealed partial class LeaseKeeper : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private const int QuestionsInLease = 4;
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(10);

    private readonly IMembershipReads _reads;
    private readonly SiloLease _lease;
    private readonly DeathDeclarations _declarations;
    private readonly EvictedSenders _evicted;
    private readonly IClusterMembershipService _membership;
    private readonly SiloAddress _self;
    private readonly string _silo;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _confirmed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isMember;
    private bool _hasSeenUnleased;
    private Task _keeping = Task.CompletedTask;

    /// <summary>Creates a keeper that does nothing yet.</summary>
    /// <param name="reads">Asks the voters.</param>
    /// <param name="lease">This silo's lease.</param>
    /// <param name="declarations">Silos that were declared dead.</param>
    /// <param name="evicted">Learns of those silos.</param>
    /// <param name="membership">Orleans' own view.</param>
    /// <param name="self">This silo.</param>
    /// <param name="time">For waits.</param>
    /// <param name="logger">For what does not work.</param>
    public LeaseKeeper(
        IMembershipReads reads,
        SiloLease lease,
        DeathDeclarations declarations,
        EvictedSenders evicted,
        IClusterMembershipService membership,
        SiloAddress self,
        TimeProvider time,
        ILogger<LeaseKeeper> logger
    )
    {
        _reads = reads;
        _lease = lease;
        _declarations = declarations;
        _evicted = evicted;
        _membership = membership;
        _self = self;
        _silo = self.ToParsableString();
        _time = time;
        _logger = logger;
    }

    /// <summary>Is called when the last silo without a lease has died, as at the end of an upgrade.</summary>
    public Action? OnAllLeased { get; init; }

    /// <summary>Time between two questions.</summary>
    public static TimeSpan Pause(TimeSpan lease) =>
        lease / QuestionsInLease < MaxPause ? lease / QuestionsInLease : MaxPause;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle)
    {
        lifecycle.Subscribe(nameof(LeaseKeeper), ServiceLifecycleStage.AfterRuntimeGrainServices, Start, StopAsync);

        // The silo becomes active only when it has a lease and has seen its own row. Otherwise it could mistake a table
        // from which it was removed for a table that it has yet to join.
        lifecycle.Subscribe(
            nameof(LeaseKeeper),
            SiloStages.AwaitLease,
            cancellationToken => _confirmed.Task.WaitAsync(cancellationToken),
            static _ => Task.CompletedTask
        );
    }

    /// <summary>Orleans does not stop a silo whose start has failed.</summary>
    public void Dispose() => _stopping.Cancel();

    /// <summary>Asks once; returns when to ask next.</summary>
    public async Task<TimeSpan> RenewAsync()
    {
        var pause = Pause(_lease.Length);
        var asked = _lease.Now();
        try
        {
            return await AskAsync(asked, pause).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            _lease.RecordFailure(asked, failure.Message);
            LogTrouble(failure);
            return failure is TimeoutException ? pause / QuestionsInLease : pause;
        }
    }

    private Task Start(CancellationToken cancellationToken)
    {
        var hold = LeaseRecord.Of(_lease.Length).Hold;
        LogSum(_lease.Length, hold);
        _keeping = Task.Run(KeepAsync, CancellationToken.None);
        return Task.CompletedTask;
    }

    private async Task StopAsync(CancellationToken cancellationToken)
    {
        _lease.End("This silo has stopped.");
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _keeping.ConfigureAwait(false);
    }

    private async Task KeepAsync()
    {
        while (!_stopping.IsCancellationRequested)
        {
            var pause = await RenewAsync().ConfigureAwait(false);
            await _declarations.Changed.CompletesWithinAsync(pause, _time, _stopping.Token).ConfigureAwait(false);
        }
    }

    private async Task<TimeSpan> AskAsync(long asked, TimeSpan pause)
    {
        // A later answer would confirm nothing. The next question goes to another voter.
        using var limit = new CancellationTokenSource(_lease.Length, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, _stopping.Token);
        var silos = await _reads.ReadAsync(either.Token).ConfigureAwait(false);

        // Before the lease is extended: a silo with a lease refuses the silos that were evicted before it began.
        _evicted.Set(from silo in silos where silo.LeaseRecord.IsDeclaredDead select silo.Silo);
        var hasUnleased = silos.Any(static silo => !silo.LeaseRecord.HasLease && silo.Status is not SiloStatus.Dead);
        if (_hasSeenUnleased && !hasUnleased)
        {
            OnAllLeased?.Invoke();
        }

        _hasSeenUnleased = hasUnleased;
        var own = silos.FirstOrDefault(silo => silo.Silo == _silo);
        _isMember |= own is not null;
        if (own is null && _isMember)
        {
            _lease.End("The membership table no longer has this silo.");
        }
        else if (own is { LeaseRecord.IsDeclaredDead: true } or { Status: SiloStatus.Stopping or SiloStatus.Dead })
        {
            _lease.End("This silo was declared dead.");
        }
        else
        {
            _lease.Confirm(asked);
            if (_isMember)
            {
                _confirmed.TrySetResult();
            }
            else
            {
                // The silo's start waits until a read shows its row, so the next read comes sooner.
                pause /= QuestionsInLease;
            }
        }

        if (_lease.IsOver)
        {
            await EndAsync(own).ConfigureAwait(false);
        }

        // A slow answer has used up a part of the lease.
        var left = pause - _lease.Since(asked);
        return await FollowAsync(silos, left > MinPause ? left : MinPause).ConfigureAwait(false);
    }

    /// <summary>
    /// If this silo was declared dead, writes its own status <c>Dead</c>, which frees its grains at once. Otherwise
    /// refreshes Orleans' view. Orleans stops any silo that finds itself dead in the table.
    /// </summary>
    private async Task EndAsync(MembershipLeaseRow? own)
    {
        if (own is { LeaseRecord.IsDeclaredDead: true, Status: not SiloStatus.Dead })
        {
            await _membership.TryKill(_self).WaitAsync(_stopping.Token).ConfigureAwait(false);
        }
        else
        {
            await _membership.Refresh(default, _stopping.Token).ConfigureAwait(false);
        }
    }

    private async Task<TimeSpan> FollowAsync(IReadOnlyList<MembershipLeaseRow> silos, TimeSpan pause)
    {
        var declared = silos
            .Where(silo => silo.LeaseRecord.IsDeclaredDead && silo.Status is not SiloStatus.Dead && silo.Silo != _silo)
            .Select(static silo => (Address: SiloAddress.FromParsableString(silo.Silo), silo.LeaseRecord))
            .ToList();
        _declarations.Keep([
            .. silos
                .Where(static silo => silo.Status is not SiloStatus.Dead)
                .Select(static silo => SiloAddress.FromParsableString(silo.Silo)),
        ]);
        if (silos.Any(HasEndedUnnoticed))
        {
            // Not awaited: Orleans' read may hang on a frozen voter for longer than the lease.
            _membership.Refresh(default, _stopping.Token).AsTask().Ignore();
        }

        foreach (var (silo, leaseRecord) in declared)
        {
            _declarations.Record(silo, leaseRecord);
            var remaining = _declarations.Remaining(silo);
            if (remaining == TimeSpan.Zero)
            {
                await _membership.TryKill(silo).WaitAsync(_stopping.Token).ConfigureAwait(false);
            }
            else if (remaining < pause)
            {
                pause = remaining > MinPause ? remaining : MinPause;
            }
        }

        return pause;
    }

    // When a silo writes its own status Dead, Orleans ends its process before the silo has told the other silos.
    private bool HasEndedUnnoticed(MembershipLeaseRow silo) =>
        silo is { LeaseRecord.IsDeclaredDead: true, Status: SiloStatus.Dead }
        && _membership.CurrentSnapshot.GetSiloStatus(SiloAddress.FromParsableString(silo.Silo))
            is not (SiloStatus.Dead or SiloStatus.None);

    [LoggerMessage(
        EventId = 1,
        Level = LogLevel.Information,
        Message = "Single activation: this silo serves grain calls for {Lease} after a majority of the clustering voters "
            + "has confirmed it. If it is declared dead, its grains are free after {Hold}, which allows for clocks that run "
            + "at different rates"
    )]
    private partial void LogSum(TimeSpan lease, TimeSpan hold);

    [LoggerMessage(EventId = 2, Level = LogLevel.Debug, Message = "The lease was not confirmed")]
    private partial void LogTrouble(Exception failure);
}
