namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The keys that a <see cref="RowArena"/> had at one moment. An arena only appends keys, so these can be read without
/// its lock, until it is cleared.
/// </summary>
/// <param name="Bytes">The arena's bytes.</param>
/// <param name="Slices">The keys, in the order of their arrival. One that was removed and added again occurs twice.</param>
/// <param name="Order">Sorts them.</param>
internal readonly record struct ArenaKeys(byte[] Bytes, ReadOnlyMemory<ArenaSlice> Slices, ArenaKeySorter Order)
{
    /// <summary>The distinct keys of a range, ascending. An empty <paramref name="to"/> is no limit.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> InOrder(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
        Order.Sort(this).Read(from, to);
}

/// <summary>
/// Sorts the keys of an arena for scans, so that writes need not. Each scan sorts only the keys that have arrived since
/// the scan before, into a new run. Runs of similar length are merged, so their number is logarithmic.
/// </summary>
internal sealed class ArenaKeySorter
{
    private readonly Lock _gate = new();
    private SortedRuns _sorted = new([], []);
    private int _count;

    /// <summary>Runs that contain the keys, and perhaps later ones.</summary>
    public SortedRuns Sort(in ArenaKeys keys)
    {
        lock (_gate)
        {
            if (keys.Slices.Length > _count)
            {
                _sorted = (_sorted with { Bytes = keys.Bytes }).With(keys.Slices[_count..].ToArray());
                _count = keys.Slices.Length;
            }

            return _sorted;
        }
    }

    /// <summary>Sorted runs of keys, which never change.</summary>
    /// <param name="Bytes">The bytes to which the slices refer.</param>
    /// <param name="Runs">The runs, each more than twice as long as the next.</param>
    internal readonly record struct SortedRuns(byte[] Bytes, ArenaSlice[][] Runs) : IComparer<ArenaSlice>
    {
        public int Compare(ArenaSlice x, ArenaSlice y) => KeyOf(x).SequenceCompareTo(KeyOf(y));

        /// <summary>These runs, and some more keys in any order.</summary>
        public SortedRuns With(ArenaSlice[] run)
        {
            run.AsSpan().Sort(this);
            var kept = Runs.Length;
            for (; kept > 0 && Runs[kept - 1].Length <= 2 * run.Length; kept--)
            {
                run = Merge(Runs[kept - 1], run);
            }

            return this with
            {
                Runs = [.. Runs.AsSpan(0, kept), run],
            };
        }

        /// <inheritdoc cref="ArenaKeys.InOrder"/>
        public IEnumerable<ReadOnlyMemory<byte>> Read(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
        {
            var places = new int[Runs.Length];
            for (var run = 0; run < Runs.Length; run++)
            {
                places[run] = CountBelow(Runs[run], from.Span);
            }

            for (ArenaSlice? last = null; TakeLeast(places) is { } next; last = next)
            {
                if (!to.IsEmpty && KeyOf(next).SequenceCompareTo(to.Span) >= 0)
                {
                    break;
                }

                if (last is not { } former || Compare(former, next) != 0)
                {
                    yield return Bytes.AsMemory(next.Start, next.Length);
                }
            }
        }

        private ReadOnlySpan<byte> KeyOf(ArenaSlice key) => Bytes.AsSpan(key.Start, key.Length);

        private ArenaSlice? TakeLeast(int[] places)
        {
            var least = -1;
            for (var run = 0; run < Runs.Length; run++)
            {
                if (
                    places[run] < Runs[run].Length
                    && (least < 0 || Compare(Runs[run][places[run]], Runs[least][places[least]]) < 0)
                )
                {
                    least = run;
                }
            }

            return least < 0 ? null : Runs[least][places[least]++];
        }

        private int CountBelow(ArenaSlice[] run, ReadOnlySpan<byte> key)
        {
            var low = 0;
            var high = run.Length;
            while (low < high)
            {
                var middle = (low + high) / 2;
                (low, high) = KeyOf(run[middle]).SequenceCompareTo(key) < 0 ? (middle + 1, high) : (low, middle);
            }

            return low;
        }

        private ArenaSlice[] Merge(ArenaSlice[] one, ArenaSlice[] other)
        {
            var merged = new ArenaSlice[one.Length + other.Length];
            for (int i = 0, j = 0; i + j < merged.Length; )
            {
                merged[i + j] =
                    j == other.Length || (i < one.Length && Compare(one[i], other[j]) <= 0) ? one[i++] : other[j++];
            }

            return merged;
        }
    }
}
