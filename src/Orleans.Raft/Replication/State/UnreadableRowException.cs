namespace Orleans.Raft.Replication;

/// <summary>
/// A command could not be applied because this silo's state store could not read a row. The fault is in one disk, and
/// not in the command: other replicas apply it, so it must never be skipped.
/// </summary>
/// <param name="cause">What the store threw.</param>
internal sealed class UnreadableRowException(IOException cause)
    : IOException(
        "the state on this silo's disk is damaged or can't be read. The command and the state machine are not at "
            + "fault, and the group's other replicas are not affected. Check the disk. Unless the autopilot repairs "
            + "the silo, start it with an empty data directory: the damaged file also holds rows of other replicas. "
            + "If the group has no other replica, restore a backup.",
        cause
    );
