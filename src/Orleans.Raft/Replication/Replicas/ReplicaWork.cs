using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>What can be posted to a replica.</summary>
internal enum ReplicaWorkKind : byte
{
    /// <summary>An item from a channel.</summary>
    Item,

    /// <summary>An entry's data proposed by this silo.</summary>
    Propose,

    /// <summary>A read of this silo.</summary>
    Read,

    /// <summary>A write to the log is durable.</summary>
    Written,

    /// <summary>A batch of applied entries is in the state store.</summary>
    Applied,

    /// <summary>A write failed.</summary>
    WriteFailed,

    /// <summary>A silo does not answer.</summary>
    Unreachable,

    /// <summary>A silo counts as lost, or is back.</summary>
    SiloChanged,

    /// <summary>A request whose caller waits; a replica that has ended refuses it.</summary>
    Question,

    /// <summary>The replica is to stop, faulted or not.</summary>
    Stop,

    /// <summary>Anything else, as a closure.</summary>
    Action,
}

/// <summary>One thing posted to a replica.</summary>
/// <param name="Kind">Decides which of the other parameters are used.</param>
/// <param name="Silo">The silo it comes from or is about; null for this one.</param>
/// <param name="Payload">An object of the kind. With an item, the address of the process that has sent it.</param>
/// <param name="Item">The item of a channel.</param>
/// <param name="Number">Request number of a read.</param>
/// <param name="Data">A proposal's or query's bytes.</param>
internal readonly record struct ReplicaWork(
    ReplicaWorkKind Kind,
    string? Silo = null,
    object? Payload = null,
    ChannelItem Item = default,
    long Number = 0,
    ReadOnlyMemory<byte> Data = default
);

/// <summary>A question to a replica. Exactly one of its two delegates runs, once.</summary>
/// <param name="Run">Runs the request and answers it.</param>
/// <param name="Refuse">Fails the request because the replica has faulted or stopped.</param>
internal sealed record ReplicaCall(Action Run, Action<Exception> Refuse);

/// <summary>Names a read: its repeats have the same name, and no other read has.</summary>
/// <param name="Silo">The requesting silo; null for this one.</param>
/// <param name="Request">The requester's number of it.</param>
/// <param name="ReaderIncarnation">The asker's incarnation: a late answer must not complete a read of its next one
/// (docs/safety/history.md#incarnations).</param>
internal readonly record struct ReadId(string? Silo, long Request, ReplicaIncarnation ReaderIncarnation = default);

/// <summary>A read that a replica holds.</summary>
/// <param name="Id">Whose it is.</param>
/// <param name="Query">The state machine's query.</param>
internal readonly record struct PendingRead(ReadId Id, ReadOnlyMemory<byte> Query);

/// <summary>A write that is on its way to the disk.</summary>
internal sealed class PendingAppend
{
    /// <summary>What is written.</summary>
    public WriteBatch Batch { get; } = new() { IsHandedOn = true };

    /// <summary>
    /// The node's storage messages that it carries out; they return to the node's pool after the write.
    /// </summary>
    public List<Message> Requests { get; } = [];

    /// <summary>Messages for the own node once the write is durable.</summary>
    public List<Message> Responses { get; } = [];

    /// <summary>
    /// Frames for other replicas once the write is durable, addressed to the incarnations known when the write was
    /// prepared.
    /// </summary>
    public List<(string Silo, ChannelFrame Frame)> Frames { get; } = [];

    /// <summary>The write that was begun after it; the next spare one when it is done.</summary>
    public PendingAppend? Next { get; set; }

    /// <summary>The snapshot that becomes current with the write; null mostly.</summary>
    public SnapshotInstall? Install { get; set; }

    /// <summary>How long the log store took.</summary>
    public TimeSpan Duration { get; set; }

    /// <summary>True once durable; responses still wait for those of earlier writes.</summary>
    public bool IsDurable { get; set; }
}
