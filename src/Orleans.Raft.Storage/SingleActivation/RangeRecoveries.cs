using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Lets no silo take over a part of this silo's range of the grain directory unnoticed. Orleans compares only the views
/// that a silo has seen: one that misses another's whole active time keeps the range that the other had meanwhile, without
/// the entries made there. A silo that recovers a range first asks all others for their grains, so the answer waits until
/// this one has seen it active, or the asker knows that it is active no more (docs/safety.md#single-activation).
/// </summary>
internal sealed class RangeRecoveries(IClusterMembershipService membership, SiloAddress self)
{
    // Of Orleans' internal IGrainDirectoryClient: (version, range, asking silo, its partition, cancellation token).
    private const string Question = "RecoverRegisteredActivations";

    // Of Orleans' internal IGrainDirectoryPartition; a silo that gets null recovers the range instead.
    private const string HandOver = "GetSnapshotAsync";

    private readonly HashSet<(SiloAddress Silo, int Partition, MembershipVersion Version)> _refused = [];
    private readonly Lock _lock = new();

    /// <summary>Whether the call is a question of a silo that takes a range over.</summary>
    public static bool IsQuestion(IIncomingGrainCallContext context) =>
        context.TargetContext is SystemTarget
        && (
            context.MethodName == Question
            || (
                context.MethodName == HandOver
                && context.InterfaceName.EndsWith("IGrainDirectoryPartition", StringComparison.Ordinal)
            )
        );

    /// <summary>Lets Orleans answer the question when it may.</summary>
    public async Task AnswerAsync(IIncomingGrainCallContext context)
    {
        if (context.MethodName == HandOver)
        {
            await context.Invoke().ConfigureAwait(true);
            if (context.SourceId is { } successor && IsDead(successor))
            {
                context.Result = null;
            }

            return;
        }

        var request = context.Request;

        // Goes on in a turn of the directory.
        await AdmitAsync(
                (SiloAddress)request.GetArgument(2)!,
                (int)request.GetArgument(3)!,
                (MembershipVersion)request.GetArgument(0)!,
                request.GetCancellationToken()
            )
            .ConfigureAwait(true);
        await context.Invoke().ConfigureAwait(true);
    }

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
