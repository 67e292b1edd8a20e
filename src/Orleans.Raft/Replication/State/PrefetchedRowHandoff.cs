namespace Orleans.Raft.Replication;

/// <summary>
/// Passes rows that <see cref="ColdRowPrefetcher"/> has loaded to the commands that wait for them, which saves a second
/// read (docs/safety/reads.md#cold-rows).
/// </summary>
/// <remarks>
/// A load runs beside the loop, where earlier commands may change the row meanwhile. So the loop reserves a place for
/// the row before the load begins, and each change of the row removes that place. A row that is still here when a
/// command asks for it is therefore current. Only the loop calls this class.
/// </remarks>
internal sealed class PrefetchedRowHandoff
{
    // Together at most 16 MiB. Larger rows come from the store's cache.
    private const int MaxRows = 1024;
    private const int MaxRowBytes = 16 << 10;

    private readonly Dictionary<byte[], Place>.AlternateLookup<ReadOnlySpan<byte>> _places = new Dictionary<
        byte[],
        Place
    >(KeyComparer.Instance).GetAlternateLookup<ReadOnlySpan<byte>>();

    /// <summary>Reserves the place of a row. All changes so far must be visible in the store.</summary>
    public PrefetchKey Expect(byte[] key)
    {
        if (_places.Dictionary.Count >= MaxRows)
        {
            // Also removes the rows of commands that were repeats, and never asked for them.
            _places.Dictionary.Clear();
        }

        return _places.Dictionary[key] = new Place(key);
    }

    /// <summary>Takes a row, if it has been loaded and has not changed since.</summary>
    public bool TryTake(ReadOnlySpan<byte> key, out byte[]? row)
    {
        row = null;
        return _places.Dictionary.Count > 0 && _places.Remove(key, out _, out var place) && place.TryGet(out row);
    }

    /// <summary>A command changes a row.</summary>
    public void OnChanged(ReadOnlySpan<byte> key) => TryTake(key, out _);

    private sealed class Place(byte[] key) : PrefetchKey(key)
    {
        private byte[]? _row;
        private volatile bool _isFilled;

        public override void OnRead(byte[]? row)
        {
            if (row is not { Length: > MaxRowBytes })
            {
                _row = row;
                _isFilled = true;
            }
        }

        public bool TryGet(out byte[]? row)
        {
            var isFilled = _isFilled;
            row = _row;
            return isFilled;
        }
    }
}
