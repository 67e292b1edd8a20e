using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Registers this silo's store with the cluster, once in every incarnation, and stops the silo's replicas where the
/// store is not, or no longer, the silo's own (docs/safety/history.md#openings, #replacement).
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="store">Its store.</param>
/// <param name="record">Its record, which records the registration.</param>
/// <param name="catalog">What is decided.</param>
/// <param name="control">Judges the registration.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="members">Knows other silos of this silo's name.</param>
/// <param name="peers">Sends requests to the silos that hold the control group.</param>
/// <param name="progress">Receives what the silo waits for.</param>
internal sealed partial class StoreRegistration(
    RaftSiloSettings settings,
    ILogStore store,
    SiloRecord record,
    CatalogView catalog,
    ControlGroup control,
    GroupRegistry groups,
    IClusterMembers members,
    PeerClient peers,
    SiloJoinProgress progress
)
{
    private readonly ILogger _logger = settings.Logger;

    private readonly long _startedAt = settings.Time.GetTimestamp();
    private bool _hasSeenItself;
    private string _loggedReason = "";

    /// <summary>True once the control group has judged the registration.</summary>
    public bool IsDone { get; private set; }

    /// <summary>The store had replicas when it was opened.</summary>
    public bool HadReplicas { get; set; }

    /// <summary>
    /// Registers the store, unless that is done. A counter that the catalog has seen before means a restored
    /// directory. Runs as early as possible: an earlier copy of the directory goes undetected until its registration,
    /// and may acknowledge entries until then.
    /// </summary>
    public async Task RunAsync(Catalog known, CancellationToken stopping)
    {
        if (IsDone || progress.Refusal is not null)
        {
            await CheckUnseenTakeoverAsync(known, stopping);
            return;
        }

        // A store that has replicas once belonged to this silo. If another store has replaced it, it must not displace
        // that successor. The control group decides that, since the local catalog may be old.
        var binding = known.BindingOf(settings.Silo);
        var isOther = IsOther(binding);
        if ((binding is null || isOther) && (FindReasonToWait(binding) ?? FindOtherSpelling(known)) is { } reason)
        {
            Wait(reason);
            return;
        }

        if (!isOther && !await MayRegisterAsync(stopping))
        {
            return;
        }

        if (await ChooseLevelAsync(known, stopping) is not { } level)
        {
            return;
        }

        var incarnation = store.Identity;
        if (record.Value.Registered != incarnation.OpenCounter)
        {
            // Before the registration: an earlier copy of the directory is recognized by the missing record.
            await record.WriteAsync(record.Value with { Registered = incarnation.OpenCounter });
        }

        var command = new MetaCommand.Announce(
            new SiloBinding(default, settings.Silo, incarnation.StoreId, incarnation.OpenCounter, settings.Process)
            {
                FeatureLevel = level,
            },
            isOther ? binding!.Store : default
        );
        var (isDecided, refusal) = await control.TryProposeAsync(command, stopping);
        if (!isDecided)
        {
            if (isOther)
            {
                Wait(await DescribeLostAsync(known));
            }

            return;
        }

        progress.HasCatalog = true;
        if (refusal is not null)
        {
            Refuse(refusal);
        }
        else if (isOther)
        {
            LogBoundAnew(settings.Silo, incarnation, binding!.Store);
        }

        // Last: a voter reads it on another thread, and must then see the refusal.
        IsDone = true;
    }

    /// <summary>
    /// Takes this silo back into service if the others retired it because it was gone. Separate from the registration,
    /// whose catalog may be older than the retirement. The local catalog may also be older than an operator's removal
    /// of the silo, so the control group decides.
    /// </summary>
    public Task ReadmitAsync(Catalog known, CancellationToken stopping) =>
        progress.Refusal is null && known.BindingOf(settings.Silo) is { IsGone: true }
            ? control.TryProposeAsync(new MetaCommand.Move { Admit = settings.Silo, IsGone = true }, stopping)
            : Task.CompletedTask;

    /// <summary>
    /// Checks whether the directory is an earlier copy, and whether another process has taken over the name or the store
    /// since this process registered: with a copied directory, or as a replacement. A silo that the catalog has
    /// forgotten meanwhile registers again.
    /// </summary>
    public void Check(Catalog known)
    {
        // The catalog may merely be older than the registration. But the silo may also have been forgotten before any
        // catalog has shown it, and a repeated registration changes nothing.
        if (known.BindingOf(settings.Silo) is null)
        {
            _hasSeenItself = false;
            IsDone = false;
        }

        if (progress.Refusal is not null || known.BindingOf(settings.Silo) is not { } binding)
        {
            return;
        }

        // A catalog from before this process's registration can't show a takeover.
        _hasSeenItself |= binding.Process == settings.Process;
        if (!_hasSeenItself && WhyEarlierCopy(binding) is { } reason)
        {
            Refuse(reason);
        }

        if (!_hasSeenItself || binding.Process == settings.Process)
        {
            return;
        }

        var mine = store.Identity;
        if (binding.Store == mine.StoreId && binding.OpenCounter > mine.OpenCounter)
        {
            Refuse(
                $"the same store has been opened once more, by another process (opening {binding.OpenCounter}): the "
                    + $"directory was copied or is shared"
            );
        }
        else if (binding.Store != mine.StoreId)
        {
            RefuseFor(binding);
        }
    }

    /// <summary>
    /// Called when the replicas that the local catalog gives this silo have been created. The silo is settled once that
    /// catalog contains its registration, and is at the floor.
    /// </summary>
    public void OnFollowed(Catalog known) =>
        progress.IsSettled |= _hasSeenItself && known.FeatureLevel >= settings.FloorLevel;

    // Until a local catalog has shown the registration, another store in it may be the predecessor or a successor. The
    // current catalog tells which.
    private async Task CheckUnseenTakeoverAsync(Catalog known, CancellationToken stopping)
    {
        var mine = store.Identity.StoreId;
        if (
            progress.Refusal is null
            && known.BindingOf(settings.Silo) is { } local
            && local.Store != mine
            && (await control.TryReadAsync(stopping))?.BindingOf(settings.Silo) is { } current
            && current.Store != mine
        )
        {
            RefuseFor(current);
        }
    }

    // Null while the silo has to wait.
    private async Task<int?> ChooseLevelAsync(Catalog known, CancellationToken stopping)
    {
        var founded = record.Value.Genesis.FeatureLevel;
        var isRaised = Math.Max(founded, known.FeatureLevel) >= settings.FloorLevel;
        if (founded >= settings.FeatureLevel || (isRaised && !settings.HoldsUpgrade))
        {
            return settings.FeatureLevel;
        }

        // After a start the local catalog may be very old.
        if (
            await control.TryReadAsync(stopping) is not { } current
            || (current.FeatureLevel < settings.FloorLevel && LevelFloor.TakesFinishUpgrade(current))
        )
        {
            return null;
        }

        return settings.HoldsUpgrade
            ? Math.Max(settings.FloorLevel, Math.Max(current.FeatureLevel, founded))
            : settings.FeatureLevel;
    }

    private bool IsOther(SiloBinding? binding) =>
        !HadReplicas && binding is not null && binding.Store != store.Identity.StoreId;

    // An earlier copy that was started often enough has a new counter, too. But it lacks the record of the last
    // registration.
    private async Task<bool> MayRegisterAsync(CancellationToken stopping)
    {
        var incarnation = store.Identity;
        if (record.Value.Registered is not { } registered || registered == incarnation.OpenCounter)
        {
            return true;
        }

        if (await control.TryReadAsync(stopping) is not { } current)
        {
            return false;
        }

        var binding = current.BindingOf(settings.Silo);
        if (IsOther(binding))
        {
            // The local catalog was older than the binding. The directory is new, and must not be refused: the next
            // round judges it by the current catalog.
            catalog.Take(current);
            return false;
        }

        if (binding is not null && WhyEarlierCopy(binding) is { } reason)
        {
            Refuse(reason);
            IsDone = true;
        }

        return !IsDone;
    }

    // Any catalog of the cluster can prove this, however old it is. The control group may never give its result: other
    // silos ignore an earlier opening's messages, and a copy's own replica may take itself for the whole group.
    private string? WhyEarlierCopy(SiloBinding binding)
    {
        var mine = store.Identity;
        var registered = record.Value.Registered;
        return binding.Store != mine.StoreId || binding.Process == settings.Process ? null
            : binding.OpenCounter > registered && binding.FeatureLevel >= FeatureLevels.RecordedRegistrations
                ? $"it last registered in opening {registered}, and the cluster knows opening "
                    + $"{binding.OpenCounter}: an earlier copy of the directory was put back"
            : binding.OpenCounter >= mine.OpenCounter
                ? $"this is its opening {mine.OpenCounter}, and opening {binding.OpenCounter} is known already: the "
                    + "directory was restored or copied"
            : null;
    }

    private string? FindReasonToWait(SiloBinding? binding)
    {
        if (binding is not null && members.WhyDuplicateUnknown is { } reason)
        {
            return $"{reason}; only if they are gone for good, {settings.LastResort}";
        }

        if (members.Duplicate is { } other)
        {
            return $"another silo is called {settings.Silo} and lives at {other}. A name has one store: stop one of the two, "
                + $"or give this one another name (SiloOptions.SiloName)";
        }

        if (
            binding is not null
            && progress.Renewal is null
            && settings.Time.GetElapsedTime(_startedAt) < settings.ReplacementDelay
        )
        {
            return $"its store is not the one that the cluster knows ({binding.Store:N}): the directory is new. Its lost "
                + $"replicas are replaced when it has run for {settings.ReplacementDelay} "
                + $"(RaftOptions.ReplacementDelay)";
        }

        return null;
    }

    // A misspelled silo would count as new and be ready without replicas, so a rolling restart would stop the next
    // silo.
    private string? FindOtherSpelling(Catalog known) =>
        known.BindingOf(settings.Silo) is null
        && known.Silos.FirstOrDefault(other =>
            !other.IsRetired && string.Equals(other.Silo, settings.Silo, StringComparison.OrdinalIgnoreCase)
        )
            is { } twin
            ? $"the cluster has a silo {twin.Silo}, and silo names are case-sensitive. Use that spelling "
                + "(SiloOptions.SiloName). If this is another silo, give it a name that differs in more than its case"
            : null;

    private void RefuseFor(SiloBinding successor) =>
        Refuse($"the name {settings.Silo} is bound to the store {successor.Store:N} now");

    private void Refuse(string reason)
    {
        var refusal =
            $"The store {store.Identity} of the silo {settings.Silo} does not belong to the cluster any more: {reason}. "
            + "Its replicas may lack what they "
            + "acknowledged, so they stop here. If the directory is an old copy, or another one holds the silo's "
            + "data, stop this silo, empty the directory "
            + $"{settings.DataDirectory}, and start it again: it is then given new replicas by itself.";
        progress.Refusal = refusal;
        LogStoreRefused(settings.Silo, refusal);
        foreach (var replica in groups.Replicas)
        {
            replica.PostFault(refusal);
        }
    }

    // With the control group's majority gone nothing can be replaced automatically; the message lists which silo has
    // what, so that an operator can decide.
    private async Task<string> DescribeLostAsync(Catalog known)
    {
        if (control.HasLeader)
        {
            return "the meta group has a leader, which has not answered in time";
        }

        var holders = known
            .PlacementOf(CatalogGroups.MetaId)!
            .Staying()
            .OrderBy(replica => replica.Silo, StringComparer.Ordinal)
            .ToArray();
        var states = await Task.WhenAll(
            holders.Select(async holder => (holder.Silo, State: await DescribeStoreAsync(holder)))
        );
        var good = states.Count(state => state.State is null);
        return $"the meta group has no leader: {good} of {holders.Length} silos have their store "
            + $"({string.Join("; ", states.Select(state => $"{state.Silo} {state.State ?? "is there"}"))}). "
            + (
                good > holders.Length / 2
                    ? "That is a majority, which will elect one"
                    : "The remaining silos do not continue without a majority. Start the silos that do not answer "
                        + "and bring the lost directories back; only if they are gone for good, "
                        + settings.LastResort
            );
    }

    private async Task<string?> DescribeStoreAsync(PlacedReplica holder)
    {
        if (holder.Silo == settings.Silo)
        {
            return holder.Store == store.Identity.StoreId ? null : "has an empty directory";
        }

        if (await peers.AskBootstrapAsync(holder.Silo) is not { } answer)
        {
            return "does not answer";
        }

        return answer.Store.ToIdentity() == holder.Store ? null : "has another directory than it had";
    }

    private void Wait(string reason)
    {
        progress.WaitsFor = reason;
        if (_loggedReason != reason)
        {
            _loggedReason = reason;
            LogWaitsForBinding(settings.Silo, reason);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.BoundAnew,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: store {Store} takes the place of {Former}; the silo's lost replicas are replaced."
    )]
    private partial void LogBoundAnew(string silo, StoreIdentity store, Guid former);

    [LoggerMessage(
        EventId = (int)RaftEvent.StoreRefused,
        Level = LogLevel.Critical,
        Message = "Raft on {Silo}: {Reason}"
    )]
    private partial void LogStoreRefused(string silo, string reason);

    [LoggerMessage(
        EventId = (int)RaftEvent.WaitsForBinding,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: waits for its store to be bound to its name in the cluster: {Reason}."
    )]
    private partial void LogWaitsForBinding(string silo, string reason);
}
