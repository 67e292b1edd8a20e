using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>Head of a batch: sender, receiver, and its place in the order of the channel.</summary>
/// <param name="ProtocolVersion">Version of everything in the batch; a receiver reads none but
/// <see cref="ChannelCodec.ProtocolVersion"/>.</param>
/// <param name="ClusterIncarnation">The cluster's incarnation; batches of another one are refused
/// (docs/safety/history.md#one-cluster).</param>
/// <param name="FromSilo">Stable name of the sending silo.</param>
/// <param name="FromStore">Id of the sender's data directory.</param>
/// <param name="FromOpenCounter">Which opening of it.</param>
/// <param name="ToStore">The addressee's data directory as the sender knows it; empty before its first answer.</param>
/// <param name="ToOpenCounter">Which opening of it; 0 before the first answer.</param>
/// <param name="Session">Grows when a batch of the channel was lost; older sessions are dropped.</param>
/// <param name="Sequence">Number of the batch within its session; 0 for a part of a snapshot and for a batch that
/// is only a receipt.</param>
internal readonly record struct ChannelHeader(
    int ProtocolVersion,
    Guid ClusterIncarnation,
    string FromSilo,
    Guid FromStore,
    long FromOpenCounter,
    Guid ToStore,
    long ToOpenCounter,
    long Session,
    long Sequence
)
{
    /// <summary>
    /// Network address of the sending silo as text: answers can be sent to it before membership shows the silo
    /// (docs/safety/liveness.md#channels).
    /// </summary>
    public string? FromAddress { get; init; }

    /// <summary>
    /// The sending process. A directory that was copied, or put back from an earlier copy, may have two processes of
    /// one opening (docs/safety/history.md#openings).
    /// </summary>
    public Guid FromProcess { get; init; }

    /// <summary>
    /// The last opening in which the sender's directory registered with the cluster before this one; null where it
    /// does not know.
    /// </summary>
    public long? FromRegistered { get; init; }

    /// <summary>How far the sender's log is durable; null where it does not say.</summary>
    public LogSequences? FromLog { get; init; }

    /// <summary>
    /// A sequence up to which the addressee's log was durable, and which its present opening did not find: its
    /// directory is a restored copy (docs/safety/history.md#restored-copies). 0 otherwise.
    /// </summary>
    public long ToShortOf { get; init; }

    /// <summary>How far the sender's disk and state store are behind; default where it does not say.</summary>
    public SiloLoad FromLoad { get; init; }

    /// <summary>How far the sending silo is on its way out: a number that only grows.</summary>
    public int FromPhase { get; init; }

    /// <summary>
    /// The sender waits for the receipt. Else it may ride on the next batch that goes back, or come with a tick.
    /// </summary>
    public bool WantsReceipt { get; init; }

    /// <summary>Number of the part of a snapshot in the batch, in this opening of the sender; 0 without one.</summary>
    public long Part { get; init; }

    /// <summary>What has arrived of the addressee's own batches.</summary>
    public ChannelReceipt Receipt { get; init; }
}

/// <summary>What a silo says of its log, in sequences of synced batches.</summary>
/// <param name="Opened">The last batch that the log had when this process opened it.</param>
/// <param name="Durable">The last batch that is durable now.</param>
/// <param name="ListedIn">The opening in which the silo gave up all replicas of earlier openings, because its directory
/// was a restored copy; 0 if it never did.</param>
internal readonly record struct LogSequences(long Opened, long Durable, long ListedIn);

/// <summary>How far a silo's disk and state store are behind (docs/monitoring.md#overload).</summary>
/// <param name="Debt">0 while the state store keeps up, <see cref="MostDebt"/> when it stalls.</param>
/// <param name="DiskWait">Milliseconds that a write to the log has waited lately; 0 if they were few.</param>
internal readonly record struct SiloLoad(int Debt, int DiskWait)
{
    /// <summary>The debt of a state store that stalls.</summary>
    public const int MostDebt = 100;

    /// <summary>The restraint with which background work is slowest.</summary>
    public const int MostRestraint = 9;

    /// <summary>How much the silo's callers need background work to slow down; 0 if not at all.</summary>
    public int Restraint { get; init; }

    /// <summary>What the silo says to leaders that gather on one silo.</summary>
    public Gathering Gathering { get; init; }

    /// <summary>Whether the silo's machine has hardly any idle time, and the silo no processor to spare.</summary>
    public bool IsMachineBusy { get; init; }

    /// <summary>Whether the disk and the state store keep up.</summary>
    public bool KeepsUp => Debt == 0 && DiskWait == 0;
}

/// <summary>What a silo says to leaders that gather on one silo. Numbers are on the wire.</summary>
internal enum Gathering
{
    /// <summary>They must be spread.</summary>
    Refused = 0,

    /// <summary>The silo has no need of it.</summary>
    Accepted = 1,

    /// <summary>The silo has had many calls lately.</summary>
    Wanted = 2,
}

/// <summary>What an item is. Numbers are on the wire.</summary>
internal enum ChannelItemKind
{
    /// <summary>A protocol message between two replicas.</summary>
    Message = 0,

    /// <summary>An entry's data, from a group client to the replica it takes for the leader.</summary>
    Propose = 1,

    /// <summary>Answers of applied commands, for a group client.</summary>
    Answers = 2,

    /// <summary>The replica does not lead, or not any more; names the leader.</summary>
    Refusal = 3,

    /// <summary>A linearizable query.</summary>
    Read = 4,

    /// <summary>Answer to a query.</summary>
    ReadAnswer = 5,

    /// <summary>A part of a snapshot.</summary>
    SnapshotPart = 6,

    /// <summary>Answer to a part of a snapshot.</summary>
    SnapshotPartAnswer = 7,

    /// <summary>A leader lets its idle group sleep.</summary>
    Sleep = 8,

    /// <summary>A replica has woken. With a body: it drops entries, and the text describes its full disk.</summary>
    Wake = 9,
}

/// <summary>One message in a batch, with what names its two ends.</summary>
/// <param name="GroupName">Family name of the group.</param>
/// <param name="GroupIndex">Number of the group within its family.</param>
/// <param name="GroupIncarnation">The group's incarnation.</param>
/// <param name="From">Sending replica.</param>
/// <param name="To">Replica addressed.</param>
/// <param name="FromIncarnation">Incarnation of the sender.</param>
/// <param name="ToIncarnation">Incarnation of the addressee as the sender knows it; default when it doesn't.</param>
internal readonly record struct ChannelItem(
    string GroupName,
    int GroupIndex,
    long GroupIncarnation,
    ReplicaId From,
    ReplicaId To,
    ReplicaIncarnation FromIncarnation,
    ReplicaIncarnation ToIncarnation
)
{
    /// <summary>Message, or something between a group client and a replica; a client has no replica number.</summary>
    public ChannelItemKind Kind { get; init; }

    /// <summary>
    /// Its content (<see cref="ClientCodec"/>), or a message that was read and is decoded where the replica runs.
    /// </summary>
    public ReadOnlyMemory<byte> Body { get; init; }

    /// <summary>The message, when the item is written.</summary>
    public Message? Message { get; init; }

    /// <summary>Decodes the message of an item that was read.</summary>
    /// <exception cref="WireFormatException">The bytes are no message, one that no peer may send, or one between other
    /// replicas.</exception>
    public Message ReadMessage()
    {
        var message = RaftCodec.ReadPeerMessage(Body);
        // A forwarded request keeps its first sender, so only the addressee must agree.
        if (message.To != To)
        {
            throw new WireFormatException(
                $"ChannelItem: {GroupName}/{GroupIndex}: the item is for replica {To}, its message for {message.To}."
            );
        }

        return message;
    }
}

/// <summary>A batch that was read.</summary>
/// <param name="Header">Sender, receiver and order.</param>
/// <param name="Items">Messages, in the sender's order.</param>
internal readonly record struct ChannelBatch(ChannelHeader Header, ChannelItem[] Items);
