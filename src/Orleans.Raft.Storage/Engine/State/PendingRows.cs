namespace Orleans.Raft.Storage.Engine;

/// <summary>Changed rows of one generation, each once, with the last value that it got.</summary>
internal sealed class PendingRows
{
    // What a row takes beside its bytes, roughly.
    private const int Overhead = 100;

    private readonly Dictionary<byte[], PendingRow> _rows = new(KeyComparer.Instance);

    /// <summary>True if the rows in the database are deleted before these are written.</summary>
    public bool HidesStored { get; init; }

    /// <summary>The applied record that goes with the rows; null to leave it as it is.</summary>
    public AppliedState? Applied { get; private set; }

    /// <summary>The applied record as reads see it; null if that is the stored one.</summary>
    public AppliedState? VisibleApplied => Applied ?? (HidesStored ? AppliedState.None : null);

    /// <summary>Bytes that all changes took, also those that others replaced.</summary>
    public long Bytes { get; set; }

    /// <summary>True if there is neither a row nor an applied record.</summary>
    public bool IsEmpty => _rows.Count == 0 && Applied is null;

    /// <summary>The rows; null for one that is deleted.</summary>
    public IEnumerable<KeyValuePair<byte[], PendingRow>> Rows => _rows;

    /// <summary>Takes over a batch; the bytes that it takes.</summary>
    public long Add(StateBatch batch)
    {
        var bytes = 0L;
        foreach (var (key, value) in batch.Changes)
        {
            bytes += key.Length + (value?.Length ?? 0) + Overhead;
            if (value is not null)
            {
                _rows[key] = new PendingRow(value, batch.IsWrittenOnce(key));
            }
            else if (_rows.TryGetValue(key, out var former) && former.IsNew)
            {
                // It came and went between two writes: the database never gets it.
                _rows.Remove(key);
            }
            else
            {
                _rows[key] = default;
            }
        }

        Applied = batch.Applied ?? Applied;
        Bytes += bytes;
        return bytes;
    }

    /// <summary>True if the row was changed or is hidden; its value, or null if it was deleted.</summary>
    public bool TryGet(ReadOnlySpan<byte> key, out byte[]? value)
    {
        var isHere = _rows.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var row);
        value = row.Value;
        return isHere || HidesStored;
    }

    /// <summary>Rows in the order of their keys, in which the changed ones replace those that are stored.</summary>
    public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, IEnumerable<StateRow> stored)
    {
        var added = new Queue<StateRow>(
            _rows
                .Where(row => row.Value.Value is not null && IsInRange(row.Key))
                .Select(static row => new StateRow(row.Key, row.Value.Value!))
                .OrderBy(static row => row.Key, KeyComparer.Instance)
        );
        foreach (var row in HidesStored ? [] : stored)
        {
            while (added.TryPeek(out var next) && KeyComparer.Instance.Compare(next.Key, row.Key) < 0)
            {
                yield return Copy(added.Dequeue());
            }

            if (!_rows.ContainsKey(row.Key))
            {
                yield return row;
            }
        }

        foreach (var row in added)
        {
            yield return Copy(row);
        }

        bool IsInRange(ReadOnlySpan<byte> key) =>
            key.SequenceCompareTo(from.Span) >= 0 && (to.IsEmpty || key.SequenceCompareTo(to.Span) < 0);

        static StateRow Copy(StateRow row) => row with { Value = row.Value.AsSpan().ToArray() };
    }

    /// <summary>Earlier and later changes as one, which does not change any more.</summary>
    public static PendingRows Merge(PendingRows? earlier, PendingRows? later)
    {
        var stored = later is { HidesStored: true } ? null : earlier;
        var merged = new PendingRows
        {
            HidesStored = stored is { HidesStored: true } || later is { HidesStored: true },
            Applied = later?.Applied ?? stored?.Applied,
        };
        foreach (var (key, row) in (stored?.Rows ?? []).Concat(later?.Rows ?? []))
        {
            merged._rows[key] = row;
        }

        return merged;
    }
}

/// <summary>A changed row.</summary>
/// <param name="Value">Its value; null if it is deleted.</param>
/// <param name="IsNew">True if the database has never had a row of this key.</param>
internal readonly record struct PendingRow(byte[]? Value, bool IsNew);
