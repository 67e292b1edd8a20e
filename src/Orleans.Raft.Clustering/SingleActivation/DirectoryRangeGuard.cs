using Orleans.Concurrency;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Keeps other silos from taking over part of this silo's range of the grain directory unnoticed. Orleans compares only
/// the membership views that a silo has seen. If this silo misses every view in which another silo was active, it keeps
/// the range that the other silo owned meanwhile, without the entries made there. A silo that recovers a range first
/// asks all silos for their grains. So this silo answers only once it has seen the asking silo as active, or the asking
/// silo knows that it is no longer active (docs/safety/voters.md#single-activation).
/// </summary>
internal sealed class DirectoryRangeGuard(
    IClusterMembershipService membership,
    SiloAddress self,
    RunningActivations activations
)
{
    private readonly HashSet<(SiloAddress Silo, int Partition, MembershipVersion Version)> _refused = [];
    private readonly Lock _lock = new();

    /// <summary>
    /// Passes a system target's call on to Orleans, with extra checks for three calls of the grain directory.
    /// </summary>
    public Task AnswerAsync(IIncomingGrainCallContext context) =>
        context.MethodName switch
        {
            OrleansInternals.Recovery => RecoverAsync(context),
            OrleansInternals.HandOver when IsOfPartition(context) => HandOverAsync(context),
            OrleansInternals.Removal when IsOfPartition(context) => RemoveAsync(context),
            _ => context.Invoke(),
        };

    /// <summary>
    /// Completes when this silo may answer a recovery that the asking silo began in that membership version.
    /// </summary>
    /// <exception cref="SiloUnavailableException">The asking silo is no longer active. As after any failure, it then
    /// reads the membership table.</exception>
    public async Task AdmitAsync(
        SiloAddress asker,
        int partition,
        MembershipVersion version,
        CancellationToken cancellationToken
    )
    {
        if (asker.Equals(self) || membership.CurrentSnapshot.GetSiloStatus(asker) is SiloStatus.Active)
        {
            return;
        }

        await membership.Refresh(version, cancellationToken).ConfigureAwait(false);
        var status = membership.CurrentSnapshot.GetSiloStatus(asker);

        // A silo that is shutting down is refused only once. It needs the answer eventually, because its successor
        // waits for the range.
        if (status is SiloStatus.Active || (status is SiloStatus.ShuttingDown && WasRefused(asker, partition, version)))
        {
            return;
        }

        throw new SiloUnavailableException(
            $"Silo {asker} recovers a range of the grain directory as of version {version}, and is active no more."
        );
    }

    /// <summary>
    /// Whether a partition's silo is dead. A dead silo may not know that, and would serve a range that is handed to it,
    /// although the range's current owner may never have seen that silo as active.
    /// </summary>
    public bool IsDead(GrainId partition) =>
        SystemTargetGrainId.TryParse(partition, out var id)
        && membership.CurrentSnapshot.GetSiloStatus(id.GetSiloAddress()) is SiloStatus.Dead or SiloStatus.None;

    private static bool IsOfPartition(IIncomingGrainCallContext context) =>
        context.InterfaceName.EndsWith(OrleansInternals.Partition, StringComparison.Ordinal);

    private async Task RecoverAsync(IIncomingGrainCallContext context)
    {
        var request = context.Request;

        // ConfigureAwait(true): the call must continue on the directory's scheduler.
        await AdmitAsync(
                (SiloAddress)request.GetArgument(2)!,
                (int)request.GetArgument(3)!,
                (MembershipVersion)request.GetArgument(0)!,
                request.GetCancellationToken()
            )
            .ConfigureAwait(true);
        await context.Invoke().ConfigureAwait(true);
        if (
            context.Result is Immutable<List<GrainAddress>> found
            && OrleansInternals.AsRange(request.GetArgument(1)!) is { } range
        )
        {
            var named = found.Value.Select(static address => address.GrainId).ToHashSet();
            found.Value.AddRange(activations.In(range).Where(address => !named.Contains(address.GrainId)));
        }
    }

    private async Task HandOverAsync(IIncomingGrainCallContext context)
    {
        await context.Invoke().ConfigureAwait(true);
        if (context.SourceId is { } successor && IsDead(successor))
        {
            context.Result = null;
        }
    }

    // A silo that gets a call before it is active deregisters the grain without an activation id, which matches any
    // activation. That request may arrive after the grain was activated on that silo, so it gets a new id that matches
    // no activation.
    private static Task RemoveAsync(IIncomingGrainCallContext context)
    {
        if (context.Request.GetArgument(1) is GrainAddress { ActivationId.IsDefault: true } entry)
        {
            var none = new GrainAddress
            {
                GrainId = entry.GrainId,
                SiloAddress = entry.SiloAddress,
                ActivationId = ActivationId.NewId(),
            };
            context.Request.SetArgument(1, none);
        }

        return context.Invoke();
    }

    private bool WasRefused(SiloAddress asker, int partition, MembershipVersion version)
    {
        lock (_lock)
        {
            var view = membership.CurrentSnapshot;
            _refused.RemoveWhere(refused => view.GetSiloStatus(refused.Silo) is not SiloStatus.ShuttingDown);
            return !_refused.Add((asker, partition, version));
        }
    }
}
