using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>A group's result on a command or query.</summary>
internal enum GrainResult : byte
{
    /// <summary>The state was written; the record is the new one.</summary>
    Written = 1,

    /// <summary>The state was cleared; the record, if any, is the tombstone.</summary>
    Cleared = 2,

    /// <summary>The expectation did not hold; the record, if any, is the stored one. Nothing changed.</summary>
    Conflict = 3,

    /// <summary>The bytes are not a valid command or query. Nothing changed.</summary>
    Malformed = 4,

    /// <summary>Answer to a read: the record, if any.</summary>
    Read = 5,

    /// <summary>The group does not own the slot: another one does. Nothing changed.</summary>
    NotOwned = 6,

    /// <summary>The command is a patch to a base that the record does not have. Nothing changed.</summary>
    NoBase = 7,

    /// <summary>The command has events for a lane of the outbox that is full. Nothing changed.</summary>
    OutboxFull = 80,

    /// <summary>The group's part in a move of its states does not allow it. Nothing changed.</summary>
    Moved = 100,

    /// <summary>The state has no record, and the command may be older than its purge. Nothing changed.</summary>
    Fenced = 110,

    /// <summary>A new value in a unique index has no reservation, or one behind the fence. Nothing changed.</summary>
    Unreserved = 120,

    /// <summary>The write lacks the index keys of a unique index. Nothing changed.</summary>
    Undeclared = 121,

    /// <summary>The write is of an import that may not know of an erasure. Nothing changed.</summary>
    MissedErasure = 140,
}

/// <summary>
/// The answer to a command or to a query for one record. Format 1, little-endian: format byte, result byte, flags byte
/// (bit 0 a record follows, bit 1 it exists, bit 2 it has index keys), number of groups (2, 0 while it is not fixed),
/// then of the record version (20), operation (16), and for a read checksum (8), index keys (4 + n, if any) and payload.
/// The results <see cref="GrainResult.Fenced"/> and <see cref="GrainResult.Unreserved"/> have a fence (8) in place of a
/// record. With bit 3 of the flags, the id of the record's base (8) follows the checksum.
/// </summary>
/// <param name="Result">What was decided.</param>
/// <param name="Groups">Number of groups of the provider, as the answering group knows it.</param>
/// <param name="Record">The record that the result is about; its payload only for a read.</param>
internal readonly record struct GrainAnswer(GrainResult Result, ushort Groups, GrainRecord? Record)
{
    private const byte RecordFlag = 1;
    private const byte ExistsFlag = 2;
    private const byte IndexKeysFlag = 4;
    private const byte BaseFlag = 8;
    private const int HeaderSize = 3 + sizeof(ushort);

    /// <summary>The <see cref="GrainCommand.Fence"/> that a fenced command must name, or a stamp to exceed.</summary>
    public ulong Fence { get; init; }

    /// <summary>Rejects an answer that a command of this release can't get.</summary>
    /// <exception cref="RaftException">It is not as expected.</exception>
    public void Require(bool isExpected, RaftStateId id, StateLocation location)
    {
        RequireDeclared(id);
        if (!isExpected)
        {
            throw new RaftException(
                $"State {id}: group {location.Group.Id} answered {Result}. "
                    + "Do all silos run the same release, and is the group this provider's?"
            );
        }
    }

    /// <exception cref="RaftException">The result is <see cref="GrainResult.Undeclared"/>.</exception>
    public void RequireDeclared(RaftStateId id)
    {
        if (Result is GrainResult.Undeclared)
        {
            throw new RaftException(
                $"State {id} was not written, because it has a unique index that this silo does not declare. "
                    + "'orleans-raft index list' shows it. Declare it here too, or remove it from all silos and drop it."
            );
        }
    }

    /// <summary>Encodes the answer.</summary>
    public byte[] Encode()
    {
        var withPayload = Result is GrainResult.Read;
        var payloadSize = withPayload && Record is { } read ? sizeof(ulong) + read.Payload.Length : 0;
        var indexKeys = withPayload ? Record?.IndexKeys ?? default : default;
        var hasBase = withPayload && Record is { BaseId: not 0 };
        payloadSize += hasBase ? sizeof(ulong) : 0;
        payloadSize += indexKeys.IsEmpty ? 0 : sizeof(int) + indexKeys.Length;
        payloadSize += HasFence(Result) ? sizeof(ulong) : 0;
        var bytes = new byte[HeaderSize + (Record is null ? 0 : RecordVersion.Size + OperationId.Size) + payloadSize];
        var writer = new ByteWriter(bytes);
        writer.Byte(GrainCommand.Format);
        writer.Byte((byte)Result);
        var flags = Record is null ? 0 : RecordFlag | (Record.Value.Exists ? ExistsFlag : 0);
        flags |= hasBase ? BaseFlag : 0;
        writer.Byte((byte)(indexKeys.IsEmpty ? flags : flags | IndexKeysFlag));
        writer.UInt16(Groups);
        if (HasFence(Result))
        {
            writer.UInt64(Fence);
        }

        if (Record is { } record)
        {
            writer.Version(record.Version);
            writer.Operation(record.Operation);
            if (withPayload)
            {
                writer.UInt64(record.Checksum);
                if (hasBase)
                {
                    writer.UInt64(record.BaseId);
                }

                if (!indexKeys.IsEmpty)
                {
                    writer.Bytes(indexKeys.Span);
                }

                writer.Rest(record.Payload.Span);
            }
        }

        return bytes;
    }

    /// <summary>Decodes an answer; the payload is a slice of <paramref name="bytes"/>.</summary>
    /// <exception cref="RaftException">The bytes are not an answer of this release's state machine.</exception>
    public static GrainAnswer Decode(RaftGroupId group, ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var result = (GrainResult)reader.Byte();
        var flags = reader.Byte();
        var groups = reader.UInt16();
        var fence = HasFence(result) ? reader.UInt64() : 0;
        GrainRecord? record = null;
        if ((flags & RecordFlag) != 0)
        {
            var version = reader.Version();
            var operation = reader.Operation();
            var checksum = result is GrainResult.Read ? reader.UInt64() : 0;
            var baseId = (flags & BaseFlag) != 0 ? reader.UInt64() : 0;
            var indexKeys = (flags & IndexKeysFlag) != 0 ? reader.Bytes() : default;
            var payload = result is GrainResult.Read ? reader.Rest() : default;
            record = new GrainRecord(version, operation, (flags & ExistsFlag) != 0, checksum, payload)
            {
                IndexKeys = indexKeys,
                BaseId = baseId,
            };
        }

        if (!reader.IsAtEnd || format != GrainCommand.Format || !Enum.IsDefined(result))
        {
            throw new RaftException(
                $"Group {group} answered {bytes.Length} bytes of format {format} with result {(byte)result}; "
                    + $"expected format {GrainCommand.Format}. "
                    + "Is the group's state machine the storage provider's, and of the same release?"
            );
        }

        return new GrainAnswer(result, groups, record) { Fence = fence };
    }

    private static bool HasFence(GrainResult result) => result is GrainResult.Fenced or GrainResult.Unreserved;
}
