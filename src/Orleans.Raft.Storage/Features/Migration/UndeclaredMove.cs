using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// A move that the cluster has recorded, on a silo that does not declare it. The silo cannot reach the other storage, and
/// the groups refuse the states that are there, until the move is declared again or given up.
/// </summary>
internal sealed class UndeclaredMove(
    string provider,
    IFeatureHost host,
    ClusterMetadataStore metadataStore,
    MoveGroups groups
)
{
    public IEnumerable<Finding> Report()
    {
        var moveState = host.IsOpen ? metadataStore.Known.MoveOf(provider) : null;
        if (moveState is { Phase: not RaftMovePhase.InRaft } or { IsAbandoned: true, IsSettled: false })
        {
            var text = $"The move of '{provider}' is not declared on {host.Silo}";
            var remedy = Remedies.MoveUndeclared(provider);
            yield return moveState.Phase is RaftMovePhase.Moving
                ? Finding.Degraded($"{text}, which therefore neither copies nor mirrors states.", remedy)
                : Finding.Unavailable($"{text}, where calls fail because another storage has the states.", remedy);
        }
    }

    /// <summary>Lets Raft serve without the states of the other storage. No state is deleted in either.</summary>
    /// <exception cref="RaftException">A silo declares the move, or the groups have some of its states.</exception>
    public async Task AbandonAsync(CancellationToken cancellationToken)
    {
        var moveState = (await metadataStore.ReadAsync(cancellationToken)).MoveOf(provider);
        if (moveState is not { IsAbandoned: true })
        {
            if (await WhyNotAsync(moveState) is { } reason)
            {
                throw MoveManagement.Refused(reason);
            }

            var next = moveState!.Then(RaftMovePhase.InRaft) with
            {
                Epoch = moveState.GateEpoch + 1,
                IsAbandoned = true,
            };
            moveState = await ChangeAsync(moveState, next);
        }

        await groups.SetAsync(MoveGroups.GateOf(moveState, MoveStage.Open), cancellationToken);
        await ChangeAsync(moveState, moveState with { IsSettled = true });

        async Task<MoveState> ChangeAsync(MoveState from, MoveState to)
        {
            var (metadata, _) = await metadataStore.ChangeAsync(
                all => all.MoveOf(provider) == from ? all.WithMove(provider, to) : all,
                cancellationToken
            );
            return metadata.MoveOf(provider) == to ? to : throw MoveManagement.Superseded();
        }
    }

    private async Task<string?> WhyNotAsync(MoveState? moveState) =>
        moveState switch
        {
            null or { Phase: RaftMovePhase.InRaft } => $"No other storage has the states of '{provider}'.",
            { HasCopies: true } =>
                "Raft keeps copies of the states. Declare the move again, and resume it or discard them.",
            not { Phase: RaftMovePhase.InOther, IsSettled: true } =>
                "The move is under way. Declare it again, and finish it or go back.",
            _ => (await new MovePeers(provider, host.Peers).AskAsync())
                .Where(static one => !one.IsUndeclared)
                .Select(static one =>
                    $"The silo {one.Silo} may still use the other storage. Remove the move from all silos."
                )
                .FirstOrDefault(),
        };
}
