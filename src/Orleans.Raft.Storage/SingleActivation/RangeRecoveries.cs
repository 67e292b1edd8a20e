using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Lets no silo take over a part of this silo's range of the grain directory unnoticed. Orleans compares only the views
/// that a silo has seen: one that misses another's whole active time keeps the range that the other had meanwhile, without
/// the entries made there. A silo that recovers a range first asks all others for their grains, so the answer waits until
/// this one has seen it active, or the asker knows that it is active no more (docs/safety.md#single-activation).
/// </summary>
internal sealed class RangeRecoveries(
    IClusterMembershipService membership,
    SiloAddress self,
    Deactivations deactivations
)
{
    // Of Orleans' internal IGrainDirectoryClient: (version, range, asking silo, its partition, cancellation token).
    private const string Question = "RecoverRegisteredActivations";

    // Of Orleans' internal IGrainDirectoryPartition; a silo that gets null recovers the range instead.
    private const string HandOver = "GetSnapshotAsync";

    // Likewise: (version, address, cancellation token).
    private const string Removal = "DeregisterAsync";

    private readonly HashSet<(SiloAddress Silo, int Partition, MembershipVersion Version)> _refused = [];
    private readonly Lock _lock = new();

    /// <summary>Lets Orleans answer a call of a system target; those of the directory when it may.</summary>
    public Task AnswerAsync(IIncomingGrainCallContext context) =>
        context.MethodName switch
        {
            Question => RecoverAsync(context),
            HandOver when IsOfPartition(context) => HandOverAsync(context),
            Removal when IsOfPartition(context) => RemoveAsync(context),
            _ => context.Invoke(),
        };

    /// <summary>Completes when a partition of a silo that is active in that version may have its answer.</summary>
    /// <exception cref="SiloUnavailableException">The asker is to read the table, as it does after any failure.</exception>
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

        // One that stops in order needs its answer in the end: its successor waits for the range.
        if (status is SiloStatus.Active || (status is SiloStatus.ShuttingDown && WasRefused(asker, partition, version)))
        {
            return;
        }

        throw new SiloUnavailableException(
            $"Silo {asker} recovers a range of the grain directory as of version {version}, and is active no more."
        );
    }

    /// <summary>
    /// Whether a partition's silo is dead. It may not know that, and would serve a range that it is handed, although
    /// the range's present owner may never have seen it active.
    /// </summary>
    public bool IsDead(GrainId partition) =>
        SystemTargetGrainId.TryParse(partition, out var id)
        && membership.CurrentSnapshot.GetSiloStatus(id.GetSiloAddress()) is SiloStatus.Dead or SiloStatus.None;

    private static bool IsOfPartition(IIncomingGrainCallContext context) =>
        context.InterfaceName.EndsWith("IGrainDirectoryPartition", StringComparison.Ordinal);

    private async Task RecoverAsync(IIncomingGrainCallContext context)
    {
        var request = context.Request;

        // Goes on in a turn of the directory.
        await AdmitAsync(
                (SiloAddress)request.GetArgument(2)!,
                (int)request.GetArgument(3)!,
                (MembershipVersion)request.GetArgument(0)!,
                request.GetCancellationToken()
            )
            .ConfigureAwait(true);
        await deactivations.AnswerRecoveryAsync(context).ConfigureAwait(true);
    }

    private async Task HandOverAsync(IIncomingGrainCallContext context)
    {
        await context.Invoke().ConfigureAwait(true);
        if (context.SourceId is { } successor && IsDead(successor))
        {
            context.Result = null;
        }
    }

    // A silo that gets a call before it is active removes the grain's entry without naming an activation, which matches
    // any. That may arrive after the grain was activated there.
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
