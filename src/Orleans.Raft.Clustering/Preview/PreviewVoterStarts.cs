using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The starts of voters as the 0.1.0 preview recorded them. It judged a start by its replica number instead of its name,
/// and ended the silo of the previous start with a separate command. Voters that replay its log must agree with voters
/// that have saved the result.
/// </summary>
internal static class PreviewVoterStarts
{
    /// <summary>Whether that release wrote the command: its converted commands have no nonce.</summary>
    public static bool Owns(TableCommand command) => command.Nonce == Guid.Empty;

    /// <summary>Applies a start for which <see cref="Owns"/> is true.</summary>
    /// <param name="index">Index of its entry.</param>
    /// <param name="command">The start.</param>
    /// <param name="starts">The last start on each store.</param>
    /// <param name="table">The rows.</param>
    public static TableOutcome Apply(
        long index,
        TableCommand command,
        IDictionary<Guid, VoterBinding> starts,
        TableState table
    )
    {
        var start = command.Voter!;
        if (
            !starts.TryGetValue(start.Store, out var former)
            || former.Replica != start.Replica
            || former.IsAheadOf(start.OpenCounter, start.Process)
        )
        {
            return new TableOutcome(TableResult.Conflict);
        }

        if (command.OwnSilo.Length > 0 && start.OpenCounter > former.OpenCounter)
        {
            table.EndEarlierSilos(index, former.Name, command.OwnSilo, lastSilo: "");
        }

        starts[start.Store] = start with { Name = former.Name, OwnSilo = command.OwnSilo };
        return new TableOutcome(TableResult.Done);
    }

    /// <summary>The starts after a configuration change, whose context holds the binding of a new voter.</summary>
    public static IEnumerable<VoterBinding> Change(
        IEnumerable<VoterBinding> starts,
        ConfChangeV2 change,
        ConfState members
    )
    {
        VoterBinding[] added = change.Context.IsEmpty ? [] : [VoterBinding.Decode(change.Context)];
        ReplicaId[] present = [.. members.Voters, .. members.VotersOutgoing, .. members.Learners];
        return starts.Concat(added).Where(voter => present.Contains(voter.Replica));
    }
}
