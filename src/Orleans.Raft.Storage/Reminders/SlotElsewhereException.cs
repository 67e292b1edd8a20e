namespace Orleans.Raft.Storage.Reminders;

/// <summary>A group was asked for a slot that another one owns. Nothing was done.</summary>
internal sealed class SlotElsewhereException(RaftGroupId group)
    : RaftException(
        $"Group {group} does not own the slots of these reminders, and a search found no other owner: no group owns them, "
            + "or they have moved again and again. Nothing was done. Try again; if that does not help, export the "
            + "reminders and report this."
    );
