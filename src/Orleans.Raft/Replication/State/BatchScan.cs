namespace Orleans.Raft.Replication;

/// <summary>Scans rows as they will be once a batch has been written.</summary>
internal static class BatchScan
{
    /// <summary>Merges a range of a view with the changes that a batch makes to it.</summary>
    public static IEnumerable<StateRow> Merge(IStateView view, StateBatch batch, byte[] from, byte[] to)
    {
        var changes = batch
            .Changes.Where(change => Compare(change.Key, from) >= 0 && Compare(change.Key, to) < 0)
            .Select(static change => (Key: change.Key.ToArray(), change.Value))
            .OrderBy(static change => change.Key, KeyComparer.Instance);
        using var stored = view.Scan(from, to).GetEnumerator();
        var hasStored = stored.MoveNext();
        foreach (var (key, value) in changes)
        {
            for (; hasStored && Compare(stored.Current.Key, key) <= 0; hasStored = stored.MoveNext())
            {
                if (Compare(stored.Current.Key, key) < 0)
                {
                    yield return stored.Current;
                }
            }

            if (value.Array is not null)
            {
                yield return new StateRow(key, value.ToArray());
            }
        }

        for (; hasStored; hasStored = stored.MoveNext())
        {
            yield return stored.Current;
        }
    }

    private static int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) => left.SequenceCompareTo(right);
}
