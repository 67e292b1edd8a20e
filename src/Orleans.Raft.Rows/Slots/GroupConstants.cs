using System.Buffers.Binary;
using System.Collections.Immutable;
using System.IO.Hashing;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// A group's constants and slots. They are replicated state from the group's first command on, so that slots can move
/// between groups: a command carries its slot, and a group refuses a slot that it does not own
/// (docs/safety/liveness.md#finding-groups). Format 1, little-endian: format byte, incarnation (8), number of the family's
/// groups (2), number of ranges (2), ranges (2 + 2 each). Format 2 appends the family's <see cref="SlotRule"/> (1), so
/// that a release that doesn't know the rule refuses the facts instead of looking for states in the wrong groups.
/// </summary>
/// <param name="Incarnation">The group's incarnation as its ETags name it.</param>
/// <param name="Groups">The provider's number of groups at its creation, which answers report to senders.</param>
/// <param name="Slots">Slots that the group owns.</param>
internal sealed record GroupConstants(ulong Incarnation, ushort Groups, ImmutableArray<SlotRange> Slots)
{
    private const byte FirstFormat = 1;
    private const byte FormatWithRule = 2;

    /// <summary>The key of the row that holds the facts.</summary>
    public static readonly byte[] Key = [StoredTags.GroupRows.Own];

    /// <summary>How slots follow from grains.</summary>
    public SlotRule Rule { get; init; }

    /// <summary>
    /// The facts at the group's creation: its share of the slots, or none if a split has made it, and an incarnation that
    /// no other group that ever has these slots has, in any cluster.
    /// </summary>
    public static GroupConstants Initial(GroupOrigin origin) =>
        new(
            IncarnationOf(origin),
            (ushort)origin.Groups,
            origin.Taken is null ? [SlotMap.SlotsOf(origin.Id.Index, origin.Groups)] : []
        )
        {
            Rule = origin.SlotRule,
        };

    /// <summary>Whether the group owns a slot.</summary>
    public bool Owns(ushort slot)
    {
        foreach (var range in Slots)
        {
            if (slot >= range.First && slot <= range.Last)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Encodes the facts.</summary>
    public byte[] Encode()
    {
        var hasRule = Rule is not SlotRule.State;
        var writer = new ByteWriter();
        writer.Byte(hasRule ? FormatWithRule : FirstFormat);
        writer.UInt64(Incarnation);
        writer.UInt16(Groups);
        writer.UInt16((ushort)Slots.Length);
        foreach (var range in Slots)
        {
            writer.UInt16(range.First);
            writer.UInt16(range.Last);
        }

        if (hasRule)
        {
            writer.Byte((byte)Rule);
        }

        return writer.ToArray();
    }

    /// <summary>Decodes facts.</summary>
    /// <exception cref="NotSupportedException">A newer release wrote them.</exception>
    public static GroupConstants Decode(byte[] bytes)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var incarnation = reader.UInt64();
        var groups = reader.UInt16();
        var count = reader.UInt16();
        var slots = ImmutableArray.CreateBuilder<SlotRange>();
        for (var i = 0; i < count && !reader.IsBroken; i++)
        {
            slots.Add(new SlotRange(reader.UInt16(), reader.UInt16()));
        }

        var rule = format == FormatWithRule ? (SlotRule)reader.Byte() : SlotRule.State;
        return format is FirstFormat or FormatWithRule && rule <= SlotRule.Grain && reader.IsAtEnd
            ? new GroupConstants(incarnation, groups, slots.ToImmutable()) { Rule = rule }
            : throw new NotSupportedException(
                $"The group's facts have {bytes.Length} bytes and format {format}; this release reads formats "
                    + $"up to {FormatWithRule}. Upgrade this silo."
            );
    }

    // Includes the cluster's random id, because entry indexes repeat when a cluster is bootstrapped again. A group
    // that a split has made includes its index too, because its entry indexes repeat those of the rows that it gets.
    private static ulong IncarnationOf(GroupOrigin origin)
    {
        Span<byte> bytes = stackalloc byte[16 + sizeof(long) + sizeof(int)];
        origin.Cluster.TryWriteBytes(bytes);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[16..], origin.Incarnation);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[^sizeof(int)..], origin.Id.Index);
        return XxHash64.HashToUInt64(origin.Taken is null ? bytes[..^sizeof(int)] : bytes);
    }
}
