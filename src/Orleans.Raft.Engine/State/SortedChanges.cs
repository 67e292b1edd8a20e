namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// One generation's changes in the order of their keys. If they are from a restore, those of the kind of row with the most
/// bytes are its <b>run</b>.
/// </summary>
internal sealed class SortedChanges
{
    private readonly PendingRows _rows;
    private readonly List<ChangedRow>[] _kinds;
    private readonly int _run = -1;
    private byte[] _key = [];

    public SortedChanges(FlushingRows taken)
    {
        (Generation, _rows) = taken;
        var kinds = new SortedList<int, List<ChangedRow>>();
        foreach (var row in _rows.Changes)
        {
            var number = KindOf(_rows.KeyOf(row));
            if (!kinds.TryGetValue(number, out var kind))
            {
                kinds[number] = kind = [];
            }

            kind.Add(row);
        }

        _kinds = [.. kinds.Values];
        foreach (var (place, kind) in _kinds.Index())
        {
            Sort(kind);
            var bytes = kind.Sum(static row => (long)row.Key.Length + (row.Value?.Length ?? 0));
            (_run, RunBytes) = _rows.IsBulk && bytes > RunBytes ? (place, bytes) : (_run, RunBytes);
        }
    }

    public long Generation { get; }

    public AppliedState? Applied => _rows.Applied;

    /// <summary>The bytes of the run's keys and values; 0 if there is none.</summary>
    public long RunBytes { get; }

    /// <summary>The database's key of the run's last row, and that of the next change or else the generation's end.</summary>
    public (byte[] Last, byte[] Next) AfterRun =>
        (
            KeyOf(_kinds[_run][^1]).ToArray(),
            _run + 1 < _kinds.Length ? KeyOf(_kinds[_run + 1][0]).ToArray() : StateKeys.FirstRow(Generation + 1)
        );

    /// <summary>Shows the rows with the database's keys, and calls a function before and after the run.</summary>
    public void ForEach(RowVisitor visit, Action aroundRun)
    {
        foreach (var (place, kind) in _kinds.Index())
        {
            var around = place == _run ? aroundRun : null;
            around?.Invoke();
            kind.ForEach(row => visit(KeyOf(row), _rows.ValueOf(row), isDeleted: row.Value is null));
            around?.Invoke();
        }
    }

    // The first two bytes are the kind of a replica's row, and that of a user's. The number sorts as they do.
    private static int KindOf(ReadOnlySpan<byte> key) =>
        key switch
        {
            [] => -1,
            [var first] => first << 9,
            [var first, var second, ..] => (first << 9) + 1 + second,
        };

    private int Compare(ChangedRow one, ChangedRow other) => _rows.KeyOf(one).SequenceCompareTo(_rows.KeyOf(other));

    // The rows of a run have usually arrived in order.
    private void Sort(List<ChangedRow> rows)
    {
        for (var at = 1; at < rows.Count; at++)
        {
            if (Compare(rows[at - 1], rows[at]) > 0)
            {
                rows.Sort(Compare);
                return;
            }
        }
    }

    // Valid until the next call.
    private ReadOnlySpan<byte> KeyOf(ChangedRow row)
    {
        var length = StateKeys.PrefixSize + row.Key.Length;
        if (_key.Length < length)
        {
            _key = new byte[2 * length];
        }

        StateKeys.WriteRow(_key, Generation, _rows.KeyOf(row));
        return _key.AsSpan(0, length);
    }
}
