using Orleans.Concurrency;
using Orleans.GrainDirectory;
using Orleans.Placement;

namespace Orleans.Raft.Hosting;

/// <summary>
/// A replica as a grain: what Orleans shows of it, and the scheduler on which its loop runs while the grain lives.
/// </summary>
[Alias("Orleans.Raft.IReplicaGrain")]
internal interface IReplicaGrain : IGrainWithStringKey
{
    /// <summary>Activates the grain, which takes its replica over.</summary>
    [Alias("Adopt")]
    Task AttachAsync();
}

/// <inheritdoc cref="IReplicaGrain"/>
[GrainType("orleans.raft.replica")]
[Reentrant]
[KeepAlive]
[Immovable]
[PinnedPlacement]
[GrainDirectory(PinnedGrainDirectory.Name)]
internal sealed class ReplicaGrain(RaftHost host, ClientGuard guard) : Grain, IReplicaGrain, IIncomingGrainCallFilter
{
    private RaftGroupId _group;
    private GrainScheduler? _scheduler;

    /// <inheritdoc/>
    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        var key = this.GetPrimaryKeyString();
        if (!ReplicaKey.TryParse(key, out _group, out var silo) || silo != host.Local.Silo)
        {
            throw new ReplicaNotPlacedException(
                $"The replica \"{key}\" does not belong on the silo {host.Local.Silo}."
            );
        }

        _scheduler = new GrainScheduler(GrainContext.Scheduler);
        return AttachAsync();
    }

    /// <inheritdoc/>
    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        if (_scheduler is not null)
        {
            host.Scheduling.Detach(_group, _scheduler);
        }

        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context)
    {
        // Orleans activates a grain before it runs the filters, and this grain is never collected.
        if (ClientGuard.IsExternal(context.SourceId) && host.Opened.Groups.ReplicaOf(_group) is null)
        {
            DeactivateOnIdle();
        }

        return guard.AdmitSilosAsync(context);
    }

    /// <inheritdoc/>
    public Task AttachAsync()
    {
        // The replica may be another one than at the activation: removed, and made anew under another number.
        host.Scheduling.Attach(_group, _scheduler!);
        return Task.CompletedTask;
    }
}
