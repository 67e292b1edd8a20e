using System.Collections.Immutable;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>
/// A command of the control group that all releases know. Logs are replayed, so the results of these commands never
/// change and there will be no further ones: new rules are steps of a <see cref="CatalogChange"/>.
/// </summary>
internal abstract record MetaCommand
{
    private MetaCommand() { }

    /// <summary>
    /// Creates a family, unless one of that name exists. The state machine sets its incarnation and silos.
    /// </summary>
    internal sealed record Create(CatalogFamily Family) : MetaCommand;

    /// <summary>A silo reports its store and opening. A new name is thereby bound to the store.</summary>
    /// <param name="Silo">The silo.</param>
    /// <param name="Former">The store that is replaced, if it is still the one that is bound
    /// (docs/safety/history.md#replacement).</param>
    internal sealed record Announce(SiloBinding Silo, Guid Former = default) : MetaCommand;

    /// <summary>
    /// Moves replicas and takes silos out of service or into it: all of that, or nothing if a part is impossible.
    /// </summary>
    internal sealed record Move : MetaCommand
    {
        /// <summary>The moves, one for each group.</summary>
        public ImmutableArray<PlacementChange> Changes { get; init; } = [];

        /// <summary>A silo that is retired; empty for none.</summary>
        public string Retire { get; init; } = "";

        /// <summary>A silo that is in service again; empty for none.</summary>
        public string Admit { get; init; } = "";

        /// <summary>
        /// With <see cref="Retire"/>: the silo is retired only because it is gone. With <see cref="Admit"/>: the silo
        /// is admitted only if it was retired for that reason.
        /// </summary>
        public bool IsGone { get; init; }
    }

    /// <summary>Records that a group's configuration no longer contains one of its leaving replicas.</summary>
    internal sealed record Forget(RaftGroupId Group, ReplicaId Replica) : MetaCommand;

    /// <summary>Asks the replicas of a group to skip a command.</summary>
    internal sealed record Skip(SkippedCommand Request) : MetaCommand;

    /// <summary>A replica promises not to apply a command.</summary>
    internal sealed record AgreeToSkip(SkippedCommand Request, ReplicaId Replica) : MetaCommand;

    /// <summary>A replica has applied a command, which therefore can't be skipped.</summary>
    internal sealed record RefuseToSkip(SkippedCommand Request, ReplicaId Replica) : MetaCommand;
}
