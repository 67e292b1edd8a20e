using System.Collections.Immutable;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>
/// A command of the control group from <see cref="FeatureLevels.Holders"/> on: steps that are applied together or not at
/// all. The proposer makes every decision and the state machine only records it, so a later release can decide
/// differently and still replay this release's log. <see cref="MetaCommand"/> is the older kind, whose results are
/// fixed for the same reason.
/// </summary>
/// <param name="IfVersion">The version of the catalog from which the steps were planned. The change is refused if the
/// catalog has another. Null for steps that hold for any catalog.</param>
/// <param name="Steps">The steps, in order.</param>
internal sealed record CatalogChange(long? IfVersion, ImmutableArray<CatalogStep> Steps);

/// <summary>One step of a <see cref="CatalogChange"/>.</summary>
internal closed record CatalogStep
{
    private CatalogStep() { }

    /// <summary>The feature level from which on the step may be applied.</summary>
    public virtual int Level =>
        this is Declare or Create or Move or Admit or Retire or Forget or Recover or SetControlFactor
            ? FeatureLevels.Holders
            : FeatureLevels.Autopilot;

    /// <summary>Records what a silo's configuration says about holding replicas, if the process is still its own.</summary>
    internal sealed record Declare(string Silo, Guid Process, HolderSetting HolderSetting) : CatalogStep;

    /// <summary>Sets <see cref="Catalog.BackupMetadata"/>.</summary>
    internal sealed record SetBackupMetadata(string Metadata) : CatalogStep
    {
        /// <inheritdoc/>
        public override int Level => FeatureLevels.Backups;
    }

    /// <summary>Creates a family on exactly the silos that it lists.</summary>
    internal sealed record Create(CatalogFamily Family) : CatalogStep;

    /// <summary>Moves replicas of one group.</summary>
    internal sealed record Move(PlacementChange Change) : CatalogStep;

    /// <summary>Takes a silo into service at an operator's request, which makes it a holder.</summary>
    internal sealed record Admit(string Silo) : CatalogStep;

    /// <summary>Takes a silo out of service at an operator's request.</summary>
    internal sealed record Retire(string Silo) : CatalogStep;

    /// <summary>Sets <see cref="SiloBinding.AwaitsRemoval"/>, which <see cref="Admit"/> and <see cref="Retire"/> reset.</summary>
    internal sealed record AwaitRemoval(string Silo) : CatalogStep
    {
        /// <inheritdoc/>
        public override int Level => FeatureLevels.OperatorHolds;
    }

    /// <summary>Sets <see cref="Catalog.PausedUntil"/>.</summary>
    internal sealed record Pause(DateTimeOffset Until) : CatalogStep
    {
        /// <inheritdoc/>
        public override int Level => FeatureLevels.OperatorHolds;
    }

    /// <summary>Deletes a silo that has no replica from the catalog.</summary>
    internal sealed record Forget(string Silo) : CatalogStep;

    /// <summary>Removes all replicas of a group but one, without the consent of a majority of them.</summary>
    internal sealed record Recover(RaftGroupId Group, ReplicaId Survivor, long LastIndex) : CatalogStep;

    /// <summary>Sets <see cref="Catalog.ControlFactor"/>.</summary>
    internal sealed record SetControlFactor(int Factor) : CatalogStep;

    /// <summary>Records a silo's zone.</summary>
    internal sealed record Locate(string Silo, string Zone) : CatalogStep;

    /// <summary>Records that a silo is dead, or has returned.</summary>
    internal sealed record SetDead(string Silo, bool IsDead) : CatalogStep;

    /// <summary>Gives a family another replication factor.</summary>
    internal sealed record SetTarget(FamilyTarget Target) : CatalogStep;

    /// <summary>Sets <see cref="GroupPlacement.IsPinned"/>.</summary>
    internal sealed record Pin(RaftGroupId Group, bool IsPinned) : CatalogStep;

    /// <summary>Sets <see cref="GroupPlacement.IsEmptied"/>.</summary>
    internal sealed record SetEmptied(RaftGroupId Group, bool IsEmptied) : CatalogStep
    {
        /// <inheritdoc/>
        public override int Level => FeatureLevels.EmptiedGroups;
    }

    /// <summary>Records a group's audit in place of its last one.</summary>
    internal sealed record SetAudit(GroupAudit Audit) : CatalogStep
    {
        /// <inheritdoc/>
        public override int Level => FeatureLevels.Audits;
    }

    /// <summary>Appends to a family's splits, which adds a group.</summary>
    internal sealed record Split(string Family, GroupSplit Added) : CatalogStep
    {
        /// <inheritdoc/>
        public override int Level => FeatureLevels.Splits;
    }

    /// <summary>Records that the split that made a group is done.</summary>
    internal sealed record EndSplit(RaftGroupId Target) : CatalogStep
    {
        /// <inheritdoc/>
        public override int Level => FeatureLevels.Splits;
    }

    /// <summary>Records that all silos in service know a level, although some have announced a lower one.</summary>
    internal sealed record FinishUpgrade(int Known) : CatalogStep;

    /// <summary>Raises the level of a catalog that is too low for any other step.</summary>
    internal sealed record RaiseLevel(int To) : CatalogStep
    {
        /// <inheritdoc/>
        public override int Level => 0;
    }

    /// <summary>Removes a family and all that the catalog knows of its groups.</summary>
    internal sealed record Drop(DroppedFamily Family) : CatalogStep
    {
        /// <inheritdoc/>
        public override int Level => FeatureLevels.Drops;
    }

    /// <summary>Lets a leaving replica stay (docs/safety/history.md#autopilot).</summary>
    internal sealed record Keep(RaftGroupId Group, ReplicaId Replica) : CatalogStep;

    /// <summary>Appends to <see cref="Catalog.Events"/>, and drops the oldest if there are too many.</summary>
    internal sealed record RecordEvent(PlanEvent Event) : CatalogStep;
}

/// <summary>What a silo's own configuration says about holding replicas.</summary>
internal enum HolderSetting
{
    /// <summary>The silo has not declared it yet, or its binaries don't know holders.</summary>
    Unknown = 0,

    /// <summary>Nothing: it is a holder if it is a founder or an operator has added it.</summary>
    None = 1,

    /// <summary>It is a holder.</summary>
    Holds = 2,

    /// <summary>It is no holder, even as a founder.</summary>
    Declines = 3,
}
