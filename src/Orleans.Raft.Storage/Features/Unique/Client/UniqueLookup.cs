using Google.Protobuf;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Unique;

/// <summary>Tells a query for one value which group to ask, from the value's reservation.</summary>
internal sealed class UniqueLookup(ReservationGroups groups) : IIndexShortcut
{
    /// <inheritdoc/>
    public async ValueTask<SlotRange[]> NarrowAsync(
        LocalIndex index,
        ReadOnlyMemory<byte> value,
        CancellationToken cancellationToken
    )
    {
        if (UniqueValues.IsExempt(index, value.Span))
        {
            return [SlotMap.All];
        }

        var asked = new Reservation { Value = ByteString.CopyFrom(value.Span) };
        var replies = await groups.SendAsync(UniqueRequest.Types.Kind.Find, index.Stored, [asked], cancellationToken);
        return replies[0] switch
        {
            { IsComplete: false } => [SlotMap.All],
            { Found.Slot: var slot } => [SlotRange.Of((int)slot, (int)slot)],
            _ => [],
        };
    }
}
