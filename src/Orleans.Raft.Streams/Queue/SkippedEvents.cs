namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The events of one entry that certain subscriptions are not to get. The row lives as long as the entry, because a
/// subscriber that resumes with an earlier token comes to the event again. For each skip it has a <see cref="DeliveryId"/>
/// and the last place (8, big-endian).
/// </summary>
/// <param name="row">The row; null if there is none.</param>
internal readonly struct SkippedEvents(byte[]? row)
{
    private const int Size = DeliveryId.Size + sizeof(long);

    /// <summary>
    /// The first range of places that a subscription skips and that ends at a place or later; null if there is none.
    /// </summary>
    public (int First, int Last)? From(int place, Guid subscription)
    {
        (int First, int Last)? found = null;
        for (var at = 0; at < row?.Length; at += Size)
        {
            var skip = row.AsSpan(at, Size);
            var id = DeliveryId.Decode(skip);
            var last = (int)QueueKeys.NumberOf(skip);
            if (id.Subscription == subscription && last >= place && !(found?.First <= id.Place))
            {
                found = (id.Place, last);
            }
        }

        return found;
    }

    public bool Contains(DeliveryId id) => From(id.Place, id.Subscription)?.First <= id.Place;

    /// <summary>The row with a further skip.</summary>
    public byte[] With(DeliveryId id, int lastPlace) => [.. row ?? [], .. id.Encode(), .. QueueKeys.BytesOf(lastPlace)];
}
