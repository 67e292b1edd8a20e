namespace Orleans.Raft;

/// <summary>
/// The bytes that tell the kinds of a group's commands and rows apart. They are in logs, snapshots and backups, so a
/// value never changes, and is never used again for something else.
/// </summary>
/// <remarks>
/// Each nested class is one position in a message or key, at which no two tags may be equal. A class inherits the tags
/// of lower layers that occur at the same position. Where one format owns a position alone, such as the kind that
/// follows a tag, an enum beside that format lists the values. The engine's files have formats of their own.
/// </remarks>
internal static class StoredTags
{
    /// <summary>The first byte of a key in a replica's state.</summary>
    public abstract class ReplicaRows
    {
        public const byte Session = 1;
        public const byte Answer = 2;
        public const byte Saved = 3;
        public const byte User = 16;
        public const byte Local = 64;
    }

    /// <summary>The byte after <see cref="ReplicaRows.Local"/>.</summary>
    public abstract class LocalRows
    {
        public const byte Whole = 1;
        public const byte KeptPayload = 2;
        public const byte BackingName = 3;
    }

    /// <summary>The first byte of a command, query or answer of any group that has slots.</summary>
    public abstract class GroupMessageTags
    {
        public const byte Changes = 0xFD;
        public const byte LabeledPage = 0xFE;
        public const byte Split = 0xFF;
    }

    /// <summary>The same in a group of grain states.</summary>
    public abstract class StateMessageTags : GroupMessageTags
    {
        public const byte State = 1;
        public const byte StateWithParts = 2;
        public const byte Outbox = 80;
        public const byte IndexCommand = 91;
        public const byte IndexRead = 92;
        public const byte IndexPage = 93;
        public const byte Unique = 94;
        public const byte Move = 100;
        public const byte Purge = 110;
        public const byte Batch = 120;
        public const byte ImportBatch = 121;
        public const byte Feed = 130;
        public const byte ErasureFence = 140;
    }

    /// <summary>The same in a group of reminders, streams or journals.</summary>
    public abstract class RowMessageTags : GroupMessageTags
    {
        public const byte Row = 1;
    }

    /// <summary>The byte after <see cref="RowMessageTags.Row"/> in a command.</summary>
    public abstract class RowCommands
    {
        public const byte Restore = 255;
    }

    /// <summary>The same in a group of reminders.</summary>
    public abstract class ReminderCommands : RowCommands
    {
        public const byte Upsert = 1;
        public const byte Remove = 2;
        public const byte Add = 3;
    }

    /// <summary>The same in a group of streams.</summary>
    public abstract class QueueCommands : RowCommands
    {
        public const byte Append = 1;
        public const byte Checkpoint = 2;
        public const byte Expire = 3;
        public const byte Failures = 16;
        public const byte Skip = 17;
        public const byte Republish = 18;
        public const byte DeleteLetter = 19;
        public const byte ChangeCheckpoint = 20;
        public const byte Erase = 21;
        public const byte Relay = 80;
    }

    /// <summary>The same in a group of journals.</summary>
    public abstract class JournalCommands : RowCommands
    {
        public const byte Append = 1;
        public const byte Replace = 2;
        public const byte Delete = 3;
        public const byte Settle = 4;
        public const byte Stage = 5;
        public const byte Create = 6;
        public const byte Update = 7;
        public const byte Sweep = 8;
        public const byte Blank = 9;
    }

    /// <summary>The byte after <see cref="ReplicaRows.User"/> in any group that has slots.</summary>
    public abstract class GroupRows
    {
        public const byte Own = 0;
        public const byte SplitChangeRecord = 255;
    }

    /// <summary>The byte after <see cref="GroupRows.Own"/>. The key without one holds the group's facts.</summary>
    public abstract class OwnRows
    {
        public const byte SplitProgress = 1;
        public const byte ChangeEras = 2;
        public const byte ChangesSwept = 3;
        public const byte ChangeRecord = 4;
    }

    /// <summary>The rows of a group of grain states.</summary>
    public abstract class StateRows : GroupRows
    {
        public const byte Record = 1;
        public const byte Base = 2;
        public const byte OutboxHead = 80;
        public const byte OutboxEvent = 81;
        public const byte IndexEntry = 91;
        public const byte IndexDefinition = 92;
        public const byte MoveGate = 100;
        public const byte MovePending = 101;
        public const byte Mirrored = 102;
        public const byte MoveUnlisted = 103;
        public const byte PurgePass = 110;
        public const byte PurgeState = 111;
        public const byte PurgeFence = 112;
        public const byte FeedHead = 130;
        public const byte FeedChange = 131;
        public const byte FeedTail = 132;
        public const byte ErasureFence = 140;
    }

    /// <summary>The byte after the id in a row of <see cref="StateRows.IndexEntry"/>. Entries have 0 to 2.</summary>
    public abstract class IndexPositions
    {
        public const byte Reservation = 3;
        public const byte Review = 4;
        public const byte Fence = 5;
    }

    /// <summary>
    /// The tables of a group of reminders. Here and below, an odd table sorts by slot and an even one by name.
    /// </summary>
    public abstract class ReminderRows : GroupRows
    {
        public const byte Ring = 1;
    }

    /// <summary>The tables of a group of streams.</summary>
    public abstract class QueueRows : GroupRows
    {
        public const byte Queue = 1;
        public const byte Entry = 3;
        public const byte Index = 5;
        public const byte Deleted = 7;
        public const byte DeletedOrder = 9;
        public const byte Held = 11;
        public const byte Skip = 13;
        public const byte Letter = 15;
        public const byte LetterEntry = 17;
        public const byte Open = 19;
        public const byte OpenOrder = 21;
        public const byte Released = 23;
        public const byte Relayed = 81;
        public const byte Gap = 83;
    }

    /// <summary>The names of the rows in the table <see cref="QueueRows.Queue"/>.</summary>
    public abstract class QueueParts
    {
        public const byte Head = 1;
        public const byte Checkpoint = 2;
        public const byte Failures = 16;
        public const byte DeadLetterTotals = 17;
        public const byte CheckpointHead = 18;
    }

    /// <summary>The tables of a group of journals.</summary>
    public abstract class JournalRows : GroupRows
    {
        public const byte Heads = 2;
        public const byte Parts = 3;
        public const byte Loose = 5;
    }
}
