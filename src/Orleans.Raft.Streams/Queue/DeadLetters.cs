using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>How many dead letters a queue has, and their size. Stored as two big-endian numbers of 8 bytes.</summary>
internal readonly record struct DeadLetterTotals(long Count, long Bytes)
{
    public static DeadLetterTotals Decode(ReadOnlySpan<byte> row) =>
        row.IsEmpty ? default : new(QueueKeys.NumberOf(row[..sizeof(long)]), QueueKeys.NumberOf(row));

    public byte[] Encode() => [.. QueueKeys.BytesOf(Count), .. QueueKeys.BytesOf(Bytes)];
}

/// <summary>Applies the commands that set events aside (docs/safety/events.md#skipped-events).</summary>
/// <remarks>
/// An event is <b>skipped</b> for one subscription by a row beside its entry. To <b>park</b> it, the same command also stores
/// a copy, the <b>dead letter</b>, which stays until it is deleted or published again. Dead letters have a limit of their
/// own, as large as the queue's, so they take no room from producers.
/// </remarks>
/// <param name="rows">The queue's rows.</param>
/// <param name="keys">Their keys.</param>
/// <param name="maxBytes">The limit.</param>
internal readonly struct DeadLetters(SlotRows rows, QueueKeys keys, long maxBytes)
{
    /// <summary>
    /// The content of a <see cref="QueueCommandKind.Skip"/>: the failure (4 + n), and the <see cref="QueueEntry"/> of the
    /// dead letter if there is to be one.
    /// </summary>
    public static byte[] EncodeSkip(DeliveryFailure failure, ReadOnlySpan<byte> entry)
    {
        var encoded = failure.Encode();
        var writer = new ByteWriter();
        writer.Bytes(encoded);
        writer.Rest(entry);
        return writer.ToArray();
    }

    /// <summary>False if the entry is gone, or the dead letter does not fit. An event that is skipped stays as it is.</summary>
    public bool TrySkip(ReadOnlyMemory<byte> content)
    {
        var reader = new ByteReader(content);
        var encoded = reader.Bytes();
        var entry = reader.Rest();
        var failure = DeliveryFailure.Decode(encoded);
        var id = failure.Id;
        var skips = new SkippedEvents(rows.Get(keys.Skips(failure.Id.Number)));
        if (skips.Contains(id))
        {
            return true;
        }

        var totals = DeadLetterTotals.Decode(rows.Get(keys.DeadLetterTotals));
        var size = encoded.Length + entry.Length;
        if (
            rows.Get(keys.Index(failure.Stream.FullKey.Span, id.Number)) is null
            || (!entry.IsEmpty && size > maxBytes - totals.Bytes)
        )
        {
            return false;
        }

        rows.Put(keys.Skips(id.Number), skips.With(id, failure.LastPlace));
        if (!entry.IsEmpty)
        {
            rows.Put(keys.Letter(id), encoded.ToArray());
            rows.Put(keys.LetterEntry(id), entry.ToArray());
            rows.Put(keys.DeadLetterTotals, new DeadLetterTotals(totals.Count + 1, totals.Bytes + size).Encode());
        }

        return true;
    }

    /// <summary>Deletes a dead letter, if there is one and <paramref name="tryTake"/> accepts its entry.</summary>
    public bool TryRemove(ReadOnlyMemory<byte> content, Func<QueueEntry, bool> tryTake)
    {
        var id = DeliveryId.Decode(content.Span);
        if (
            rows.Get(keys.Letter(id)) is not { } letter
            || rows.Get(keys.LetterEntry(id)) is not { } entry
            || !tryTake(QueueEntry.Decode(entry))
        )
        {
            return false;
        }

        var totals = DeadLetterTotals.Decode(rows.Get(keys.DeadLetterTotals));
        rows.Delete(new StateRow(keys.Letter(id), letter));
        rows.Delete(new StateRow(keys.LetterEntry(id), entry));
        rows.Put(
            keys.DeadLetterTotals,
            new DeadLetterTotals(totals.Count - 1, totals.Bytes - letter.Length - entry.Length).Encode()
        );
        return true;
    }
}
