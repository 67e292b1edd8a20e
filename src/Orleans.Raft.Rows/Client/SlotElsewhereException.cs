namespace Orleans.Raft.Storage.Rows;

/// <summary>A group was asked for a slot that another one owns. Nothing was done, and the caller looks for the owner.</summary>
internal sealed class SlotElsewhereException(RaftGroupId group)
    : RaftException($"Group {group} does not own the slots of these rows. Nothing was done.")
{
    /// <summary>The group.</summary>
    public RaftGroupId Group => group;
}
