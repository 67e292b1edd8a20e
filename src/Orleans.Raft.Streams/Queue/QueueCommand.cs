using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Streams;

/// <summary>What a command does to its queue.</summary>
internal enum QueueCommandKind : byte
{
    /// <summary>Adds the entry that is its content, if there is room.</summary>
    Append = StoredTags.QueueCommands.Append,

    /// <summary>Stores the <see cref="QueueCheckpoint"/> that is its content.</summary>
    Checkpoint = StoredTags.QueueCommands.Checkpoint,

    /// <summary>Deletes delivered entries that are older than its argument, or beyond the limit of bytes.</summary>
    Expire = StoredTags.QueueCommands.Expire,

    /// <summary>Stores the <see cref="FailureList"/> that is its content.</summary>
    Failures = StoredTags.QueueCommands.Failures,

    /// <summary>
    /// Skips an event for one subscription, and may keep it as a dead letter (<see cref="DeadLetters"/>).
    /// </summary>
    Skip = StoredTags.QueueCommands.Skip,

    /// <summary>
    /// Moves the dead letter whose <see cref="DeliveryId"/> is its content to the queue's end, if there is room.
    /// </summary>
    Republish = StoredTags.QueueCommands.Republish,

    /// <summary>Deletes the dead letter whose <see cref="DeliveryId"/> is its content.</summary>
    DeleteLetter = StoredTags.QueueCommands.DeleteLetter,

    /// <summary>
    /// Applies the <see cref="CheckpointChange"/> that is its content, if the checkpoint has its revision.
    /// </summary>
    ChangeCheckpoint = StoredTags.QueueCommands.ChangeCheckpoint,

    /// <summary>
    /// Replaces the entry whose number is its argument by its content, which has no events (<see cref="EventEraser"/>).
    /// </summary>
    Erase = StoredTags.QueueCommands.Erase,

    /// <summary>
    /// Adds the <see cref="RelayedEvents"/> that are its content, except those that the queue has taken before.
    /// </summary>
    Relay = StoredTags.QueueCommands.Relay,
}

/// <summary>
/// A provider's options, as far as results depend on them. Commands carry them, since silos may differ.
/// </summary>
internal readonly record struct QueueLimits(ushort Queues, long MaxBytes, bool MayDrop)
{
    /// <summary>
    /// Whether the queue may delete behind undelivered entries: from <see cref="FeatureLevels.StuckEvents"/> on.
    /// </summary>
    public bool MayHold { get; init; }
}

/// <summary>
/// The content of a <see cref="RowCommand"/> for a queue. Little-endian: the number of queues (2), the limit of bytes
/// (8), flags (1: undelivered entries may be dropped, 2: they may be held), an argument (8), and the rest.
/// </summary>
internal readonly record struct QueueCommand(
    QueueCommandKind Kind,
    QueueLimits Limits,
    ulong Argument,
    ReadOnlyMemory<byte> Content
)
{
    /// <summary>
    /// The argument with which a command that adds entries says that all replicas know <see cref="QueueSequenceGaps"/>.
    /// </summary>
    public const ulong WithGaps = 1;

    /// <summary>Whether the queue may begin to leave gaps. Once it has, it goes on whatever commands say.</summary>
    public bool AllowsGaps => Kind is QueueCommandKind.Append or QueueCommandKind.Relay && Argument == WithGaps;

    public static QueueCommand Decode(in RowCommand command)
    {
        var reader = new ByteReader(command.Content);
        var queues = reader.UInt16();
        var maxBytes = (long)reader.UInt64();
        var flags = reader.Byte();
        var limits = new QueueLimits(queues, maxBytes, (flags & 1) != 0) { MayHold = (flags & 2) != 0 };
        return new QueueCommand((QueueCommandKind)command.Kind, limits, reader.UInt64(), reader.Rest());
    }

    public RowCommand For(QueueKeys keys)
    {
        var bytes = new byte[sizeof(ushort) + (2 * sizeof(long)) + 1 + Content.Length];
        var writer = new ByteWriter(bytes);
        writer.UInt16(Limits.Queues);
        writer.UInt64((ulong)Limits.MaxBytes);
        writer.Byte((byte)((Limits.MayDrop ? 1 : 0) | (Limits.MayHold ? 2 : 0)));
        writer.UInt64(Argument);
        writer.Rest(Content.Span);
        return new RowCommand((byte)Kind, keys.Head, bytes);
    }
}
