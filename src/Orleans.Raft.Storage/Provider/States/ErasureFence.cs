using System.Buffers.Binary;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>Refuses the writes of an import that has missed an erasure (docs/safety/data.md#erased-keys).</summary>
/// <remarks>
/// An import checks its rows against the <see cref="ErasedKeys"/> that it has read some time before. So each group
/// keeps a number, its <b>fence</b>. An erasure stores its key, and then gives each group a new fence, before it deletes
/// anything. An import reads the fences before the keys, and each of its writes names its group's. If that is still the
/// group's fence, the import knows every erasure that may have searched the group. Otherwise it reads both again.
/// </remarks>
internal sealed class ErasureFence(StoredGroupConstants storedConstants) : IMessageHandler, IWriteCheck
{
    private const byte Tag = StoredTags.StateMessageTags.ErasureFence;
    private const int ParallelGroups = 16;

    // The command that replaces the fence, and the query for it. The answer to both has the tag, the fence (8) and the
    // group's first and last slot (2 each). It has only the tag while the group owns none.
    private static readonly byte[] Message = [Tag];
    private static readonly byte[] Key = [StoredTags.StateRows.ErasureFence];

    public static RowKind[] RowKinds { get; } = [RowKind.Shared(StoredTags.StateRows.ErasureFence)];

    /// <summary>Backups have no fence.</summary>
    public bool AffectsBackups => false;

    /// <summary>Gives all groups new fences.</summary>
    public static Task RaiseAsync(SlotOwners owners, CancellationToken cancellationToken) =>
        AskAllAsync(owners, group => group.ProposeAsync(Message, cancellationToken), cancellationToken);

    /// <summary>The fence of each slot.</summary>
    public static Task<ulong[]> ReadAsync(SlotOwners owners, CancellationToken cancellationToken) =>
        AskAllAsync(
            owners,
            group => group.ReadAsync(Message, RaftReadOptions.Linearizable, cancellationToken),
            cancellationToken
        );

    public WriteRefusal? Check(in StateWrite write) =>
        write.Command.ErasureFence is { } named && named != FenceIn(write.Rows.Get(Key))
            ? new(GrainResult.MissedErasure)
            : null;

    // No two groups give themselves the same fence, so one that is equal has come with a split.
    public byte[] Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        var constants = storedConstants.Of(rows);
        var row = new byte[sizeof(ulong)];
        if (!constants.Slots.IsEmpty)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(row, constants.Incarnation ^ (ulong)position.Index);
            rows.Put(Key, row);
        }

        return AnswerOf(constants, row);
    }

    public byte[] Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        rows.AtOneMoment(now => AnswerOf(storedConstants.Of(now), now.Get(Key)));

    private static ulong FenceIn(byte[]? row) => row is null ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(row);

    private static byte[] AnswerOf(GroupConstants constants, byte[]? row)
    {
        var writer = new ByteWriter();
        writer.Byte(Tag);
        if (constants.Slots is [var slots])
        {
            writer.UInt64(FenceIn(row));
            writer.UInt16(slots.First);
            writer.UInt16(slots.Last);
        }

        return writer.Written.ToArray();
    }

    private static (ulong Fence, SlotRange Slots)? Decode(RaftGroupId group, ReadOnlyMemory<byte> answer)
    {
        var reader = new ByteReader(answer);
        if (reader.Byte() != Tag)
        {
            throw new RaftException($"Group {group} does not know of erasures. Do all silos run the same release?");
        }

        return reader.IsAtEnd ? null : (reader.UInt64(), new SlotRange(reader.UInt16(), reader.UInt16()));
    }

    // Follows the slots that splits move meanwhile.
    private static async Task<ulong[]> AskAllAsync(
        SlotOwners owners,
        Func<IRaftGroup, ValueTask<ReadOnlyMemory<byte>>> ask,
        CancellationToken cancellationToken
    )
    {
        var fences = new ulong[SlotMap.Count];
        foreach (var parts in owners.PartsOf(SlotMap.All).Chunk(ParallelGroups))
        {
            await Task.WhenAll(parts.Select(part => AskAsync(part.Slots)));
        }

        return fences;

        async Task AskAsync(SlotRange wanted)
        {
            SlotOwnerWait? wait = null;
            for (int slot = wanted.First; slot <= wanted.Last; )
            {
                var group = owners[(ushort)slot];
                if (
                    Decode(group.Id, await ask(group)) is not var (fence, owned)
                    || slot < owned.First
                    || slot > owned.Last
                )
                {
                    await owners.FollowAsync(group.Id, slot, wait ??= owners.BeginWait(), cancellationToken);
                    continue;
                }

                var end = Math.Min(owned.Last, wanted.Last) + 1;
                Array.Fill(fences, fence, slot, end - slot);
                slot = end;
            }
        }
    }
}
