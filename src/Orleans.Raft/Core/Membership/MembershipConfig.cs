using System.Collections.Immutable;

namespace Orleans.Raft.Core;

/// <summary>
/// A configuration in the form that quorum decisions use. Immutable: a change creates a new instance.
/// </summary>
/// <param name="Voters">Replicas that vote.</param>
/// <param name="Learners">Replicas that get entries and don't vote; none is a voter of either half.</param>
/// <param name="LearnersNext">Voters of the outgoing half that become learners when it is left. They keep voting until
/// then.</param>
/// <param name="AutoLeave">The leader leaves the joint configuration by itself.</param>
internal sealed record MembershipConfig(
    JointConfig Voters,
    ImmutableArray<ReplicaId> Learners,
    ImmutableArray<ReplicaId> LearnersNext,
    bool AutoLeave
)
{
    public static readonly MembershipConfig Empty = new(default, [], [], false);

    /// <summary>Checks the invariants of any configuration (thesis §4.1, §4.3).</summary>
    public void AssertInvariants()
    {
        Voters.Incoming.AssertInvariants();
        Voters.Outgoing.AssertInvariants();
        Invariant.Holds(
            !Voters.IsJoint || !Voters.Incoming.IsEmpty,
            $"a joint configuration that leads to one without voters: {this}"
        );
        Invariant.Holds(Voters.IsJoint || !AutoLeave, $"there is nothing to leave: {this}");
        Invariant.Holds(Voters.IsJoint || LearnersNext.IsEmpty, $"no voter is about to be demoted: {this}");
        Invariant.Holds(
            Ascend(Learners) && Ascend(LearnersNext),
            $"a configuration is stored and compared in one order: {this}"
        );
        foreach (var learner in Learners)
        {
            // A replica that is both would count as a voter in one quorum and be ignored as a learner in another.
            Invariant.Holds(!Voters.Contains(learner), $"{learner} votes and learns: {this}");
        }

        foreach (var next in LearnersNext)
        {
            Invariant.Holds(Voters.Outgoing.Contains(next), $"{next} is to be demoted and does not vote: {this}");
            Invariant.Holds(!Voters.Incoming.Contains(next), $"{next} is to be demoted and stays a voter: {this}");
        }
    }

    public override string ToString() =>
        $"voters={Voters}{Ids(" learners", Learners)}{Ids(" learners_next", LearnersNext)}{(AutoLeave ? " autoleave" : "")}";

    private static bool Ascend(ImmutableArray<ReplicaId> ids)
    {
        for (var i = 1; i < ids.Length; i++)
        {
            if (ids[i - 1].CompareTo(ids[i]) >= 0)
            {
                return false;
            }
        }

        return true;
    }

    private static string Ids(string name, ImmutableArray<ReplicaId> ids) =>
        ids.IsEmpty ? "" : $"{name}=({string.Join(' ', ids)})";
}
