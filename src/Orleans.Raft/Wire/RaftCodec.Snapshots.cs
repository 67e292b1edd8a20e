using System.Collections.Immutable;
using Google.Protobuf;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <content>
/// A snapshot's position and configuration, by the generated classes: one message of a transfer has them, and the rows
/// travel beside it.
/// </content>
internal static partial class RaftCodec
{
    /// <summary>Encodes a snapshot.</summary>
    public static byte[] Encode(Snapshot snapshot) => ToSchema(snapshot).ToByteArray();

    /// <summary>Reads a snapshot. Whether its configuration makes sense is for the caller to judge.</summary>
    /// <exception cref="WireFormatException">The bytes are no snapshot.</exception>
    public static Snapshot ReadSnapshot(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Snapshot, Snapshot>(input, ToValue);

    private static Schema.Snapshot ToSchema(Snapshot snapshot)
    {
        var members = snapshot.ConfState;
        var written = new Schema.Snapshot
        {
            Metadata = new()
            {
                Term = (ulong)snapshot.Id.Term,
                Index = (ulong)snapshot.Id.Index,
                ConfState = new()
                {
                    Voters = { ToSchema(members.Voters) },
                    Learners = { ToSchema(members.Learners) },
                    VotersOutgoing = { ToSchema(members.VotersOutgoing) },
                    LearnersNext = { ToSchema(members.LearnersNext) },
                    AutoLeave = members.AutoLeave,
                },
            },
        };
        if (!snapshot.Data.IsEmpty)
        {
            written.Data = UnsafeByteOperations.UnsafeWrap(snapshot.Data);
        }

        return written;
    }

    private static Snapshot ToValue(Schema.Snapshot read)
    {
        var metadata = read.Metadata ?? new();
        var members = metadata.ConfState ?? new();
        var confState = new ConfState
        {
            Voters = ToValue(members.Voters),
            Learners = ToValue(members.Learners),
            VotersOutgoing = ToValue(members.VotersOutgoing),
            LearnersNext = ToValue(members.LearnersNext),
            AutoLeave = members.AutoLeave,
        };
        return new Snapshot(
            new EntryId(metadata.Term.ToNumber(), metadata.Index.ToNumber()),
            confState,
            read.Data.Memory
        );
    }

    private static IEnumerable<ulong> ToSchema(ImmutableArray<ReplicaId> ids) =>
        ids.Select(static id => (ulong)id.Value);

    private static ImmutableArray<ReplicaId> ToValue(IEnumerable<ulong> ids) =>
        [.. ids.Select(static id => new ReplicaId(id.ToNumber()))];
}
