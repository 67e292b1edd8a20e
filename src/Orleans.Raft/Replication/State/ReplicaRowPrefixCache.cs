namespace Orleans.Raft.Replication;

/// <summary>
/// Lets a leader check a write without the disk (docs/safety/commands.md#hints). A grain reads its state once, and
/// then writes it for hours. With more data than the cache holds, the row has left the cache by the next write, and the
/// leader would read a whole block to compare a version. So it keeps the <b>head</b> of each row that it writes: the
/// few bytes that
/// <see cref="LeaderWriteChecks"/> needs.
/// </summary>
/// <remarks>
/// A replica begins to keep heads when it is first asked for one, as only leaders are. From then on it passes every
/// change of a row on to the table, so a head that is found is that of the latest row. Only the replica's loop calls
/// this class.
/// </remarks>
/// <param name="machine">Knows the heads of its rows.</param>
/// <param name="store">Has the table, while its data exceeds its cache.</param>
internal sealed class ReplicaRowPrefixCache(IKeyedStateMachine machine, IBackgroundRowReads store)
{
    // After so many changes without a question, the replica has ceased to lead, and leaves the room to those that do.
    private const int MostUnasked = 100_000;

    private (RowPrefixCache Table, long Owner)? _kept;
    private int _unasked;

    /// <summary>The head of a row, by its key in the store, and the length of the whole row; null if it is not kept.</summary>
    public (byte[] Head, int RowBytes)? Find(ReadOnlySpan<byte> key)
    {
        var table = store.Prefixes;
        if (table != _kept?.Table)
        {
            _kept = table is null ? null : (table, table.NewOwner());
        }

        _unasked = 0;
        return table?.Find(_kept!.Value.Owner, key);
    }

    /// <summary>A command replaces a row. A deleted one is empty, and has no head.</summary>
    public void OnChanged(ReadOnlySpan<byte> key, ReadOnlyMemory<byte> row)
    {
        if (_kept is { } kept)
        {
            var head = row.IsEmpty ? [] : row.Span[..machine.HeadBytesOf(key[1..], row)];
            kept.Table.Set(kept.Owner, key, head, row.Length);
            if (++_unasked > MostUnasked)
            {
                _kept = null;
            }
        }
    }

    /// <summary>The rows were replaced.</summary>
    public void Forget() => _kept = null;
}
