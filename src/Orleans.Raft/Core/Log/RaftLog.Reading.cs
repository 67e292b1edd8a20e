using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Core;

/// <content>Reads entries from the store and from the unstable tail as one log.</content>
internal sealed partial class RaftLog
{
    /// <summary>Appends the next page of committed entries to <paramref name="into"/>.</summary>
    public void ReadNextCommitted(bool allowUnstable, List<Entry> into)
    {
        if (HasNextCommitted(allowUnstable))
        {
            Read(Applying + 1, MaxAppliable(allowUnstable) + 1, _maxApplyingSize - _applyingSize, into);
        }
    }

    /// <summary>
    /// Appends entries from <paramref name="low"/> to the end to <paramref name="into"/>; false when they are
    /// compacted.
    /// </summary>
    public bool TryRead(long low, long maxBytes, List<Entry> into) =>
        low > LastIndex || TryRead(low, LastIndex + 1, maxBytes, into);

    /// <summary>
    /// True when a configuration change lies between <paramref name="low"/> and <paramref name="high"/>, both included.
    /// </summary>
    public bool HasConfChange(long low, long high)
    {
        // Page by page: a replica that is far behind must not load all of it to look for a configuration change.
        while (low <= high)
        {
            _scan.Clear();
            Read(low, high + 1, _maxApplyingSize, _scan);
            Invariant.Holds(_scan.Count > 0, $"nothing stored in [{low}, {high}]");
            foreach (ref readonly var entry in CollectionsMarshal.AsSpan(_scan))
            {
                if (entry.Type is not EntryType.EntryNormal)
                {
                    _scan.Clear();
                    return true;
                }
            }

            low += _scan.Count;
        }

        _scan.Clear();
        return false;
    }

    private void Read(long low, long high, long maxBytes, List<Entry> into)
    {
        // Committed entries that are not applied yet are never compacted: the host may compact only applied entries
        // (docs/safety/disk.md#applied-index).
        var available = TryRead(low, high, maxBytes, into);
        Invariant.Holds(available, $"entries [{low}, {high}) are needed and compacted, first={FirstIndex}");
    }

    private bool TryRead(long low, long high, long maxBytes, List<Entry> into)
    {
        if (low < FirstIndex)
        {
            return false;
        }

        // Reads the stored part first, and the tail only if the size limit did not cut the stored part short; otherwise
        // the result would have a gap.
        Invariant.Holds(low <= high && high <= LastIndex + 1, $"[{low}, {high}) of {this}");
        var stable = Math.Min(high, _unstable.Offset);
        var size = 0L;
        if (low < stable)
        {
            var before = into.Count;
            if (!_storage.TryRead(low, stable, maxBytes, into))
            {
                return false;
            }

            // Fewer than requested means that the store hit the limit.
            var read = CollectionsMarshal.AsSpan(into)[before..];
            Invariant.Holds(
                read.Length > 0 && read[0].Index == low,
                $"store returned {read.Length} entries for [{low}, {stable})"
            );
            if (read.Length < stable - low || stable == high)
            {
                return true;
            }

            size = maxBytes == RaftConfig.NoLimit ? 0 : EntrySize.Of(read);
        }

        AppendUnstable(Math.Max(low, _unstable.Offset), high, maxBytes, size, into);
        return true;
    }

    private void AppendUnstable(long low, long high, long maxBytes, long size, List<Entry> into)
    {
        var entries = _unstable.Slice(low, high);
        if (maxBytes != RaftConfig.NoLimit)
        {
            entries = entries[..EntrySize.PrefixWithin(entries, maxBytes - size)];

            // PrefixWithin returns at least one entry, even over the limit. After stored entries, that entry is added
            // only if it fits.
            if (size > 0 && entries.Length == 1 && size + EntrySize.Of(entries[0]) > maxBytes)
            {
                return;
            }
        }

        into.AddRange(entries);
    }
}
