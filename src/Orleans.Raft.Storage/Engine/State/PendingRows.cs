using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Changed rows of one generation, each once, with the last value that it got.</summary>
internal sealed class PendingRows
{
    // What a row takes beside its bytes, roughly.
    private const int Overhead = 100;

    private readonly RowArena _arena;
    private readonly Dictionary<ArenaSlice, PendingRow> _rows;
    private readonly Dictionary<ArenaSlice, PendingRow>.AlternateLookup<ReadOnlySpan<byte>> _byKey;

    /// <summary>Makes room for so many rows and bytes; more may follow.</summary>
    public PendingRows(int rows = 0, int bytes = 0)
    {
        _arena = new RowArena(bytes);
        _rows = new Dictionary<ArenaSlice, PendingRow>(rows, _arena);
        _byKey = _rows.GetAlternateLookup<ReadOnlySpan<byte>>();
    }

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

    /// <summary>Adds a batch's changes and returns their size in bytes.</summary>
    public long Add(StateBatch batch)
    {
        var bytes = 0L;
        foreach (var (key, value) in batch.Changes)
        {
            bytes += key.Length + (value?.Length ?? 0) + Overhead;
            ref var row = ref CollectionsMarshal.GetValueRefOrAddDefault(_byKey, key, out _);
            if (value is not null)
            {
                row = new PendingRow(_arena.Put(value, row.Value), batch.IsWrittenOnce(key));
                continue;
            }

            var former = row;
            row = default;
            _arena.Release(former.Value);
            if (former.IsNew)
            {
                // The row was created and deleted between two database writes, so the database never sees it.
                _byKey.Remove(key);
            }
        }

        Applied = batch.Applied ?? Applied;
        Bytes += bytes;
        return bytes;
    }

    /// <summary>True if the row was changed or is hidden.</summary>
    /// <param name="key">Its key.</param>
    /// <param name="mayShare">The caller does not change the value.</param>
    /// <param name="value">Its value; null if it was deleted.</param>
    public bool TryGet(ReadOnlySpan<byte> key, bool mayShare, out byte[]? value)
    {
        var isHere = _byKey.TryGetValue(key, out var row);
        value = row.Value is { } slice ? _arena.ToArray(slice, mayShare) : null;
        return isHere || HidesStored;
    }

    /// <summary>Shows each changed row.</summary>
    public void ForEach(RowVisitor visit)
    {
        foreach (var (key, row) in _rows)
        {
            visit(_arena.Key(key), row.Value is { } value ? _arena.Value(value).Span : default, row.Value is null);
        }
    }

    /// <summary>Rows in the order of their keys, in which the changed ones replace those that are stored.</summary>
    public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, IEnumerable<StateRow> stored)
    {
        var added = new Queue<(byte[] Key, ArenaSlice Value)>(
            _rows
                .Where(row => row.Value.Value is not null && IsInRange(_arena.Key(row.Key)))
                .Select(row => (Key: _arena.Key(row.Key).ToArray(), Value: row.Value.Value!.Value))
                .OrderBy(static row => row.Key, KeyComparer.Instance)
        );
        foreach (var row in HidesStored ? [] : stored)
        {
            while (added.TryPeek(out var next) && KeyComparer.Instance.Compare(next.Key, row.Key) < 0)
            {
                yield return Copy(added.Dequeue());
            }

            if (!_byKey.ContainsKey(row.Key))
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

        StateRow Copy((byte[] Key, ArenaSlice Value) row) => new(row.Key, _arena.ToArray(row.Value, mayShare: false));
    }

    /// <summary>Drops all changes. False if this object should not be reused.</summary>
    public bool TryClear()
    {
        _rows.Clear();
        (Applied, Bytes) = (null, 0);
        return _arena.TryClear() && !HidesStored;
    }

    /// <summary>Merges earlier and later changes into a copy that is never changed afterwards.</summary>
    public static PendingRows Merge(PendingRows? earlier, PendingRows? later)
    {
        var stored = later is { HidesStored: true } ? null : earlier;
        PendingRows[] parts = [.. new[] { later, stored }.OfType<PendingRows>()];
        var merged = new PendingRows(
            parts.Sum(static part => part._rows.Count),
            parts.Sum(static part => part._arena.Length)
        )
        {
            HidesStored = parts.Any(static part => part.HidesStored),
            Applied = later?.Applied ?? stored?.Applied,
        };
        foreach (var part in parts)
        {
            foreach (var (key, row) in part._rows)
            {
                ref var copy = ref CollectionsMarshal.GetValueRefOrAddDefault(
                    merged._byKey,
                    part._arena.Key(key),
                    out var isReplaced
                );
                if (!isReplaced && row.Value is { } value)
                {
                    copy = row with { Value = merged._arena.Put(part._arena, value) };
                }
            }
        }

        return merged;
    }

    /// <summary>A changed row.</summary>
    /// <param name="Value">Its value; null if it is deleted.</param>
    /// <param name="IsNew">True if the database has never had a row of this key.</param>
    private readonly record struct PendingRow(ArenaSlice? Value, bool IsNew);
}

/// <summary>Looks at a changed row.</summary>
internal delegate void RowVisitor(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool isDeleted);
