namespace Orleans.Raft.Storage.Engine;

/// <summary>Remembers ranges of keys that have only deleted rows (docs/safety/disk.md#gaps).</summary>
/// <remarks>
/// <para>
/// RocksDB steps over each deleted row until a compaction has carried the deletion to the last level, which in a large
/// store can take days. A range that serves as a queue would get slower with each row that has passed through it. So a
/// scan that has stepped over many deletions reports a <b>gap</b>, later scans go around it, and a write into it cuts it.
/// </para>
/// <para>
/// The beginning and the end of each write raise a <b>number</b>. A view reads the number before its snapshot, and
/// the gaps afterwards. A scan proves a gap if no write has begun since that number. Otherwise the gap is only watched,
/// and a scan with a later snapshot proves what the writes have left of it.
/// </para>
/// </remarks>
internal sealed class DeletedKeyRanges
{
    /// <summary>Stepping over fewer deletions costs no more than the further iterator for going around them.</summary>
    public const int LeastDeletions = 64;

    private const int MaxGaps = 2048;

    // Keeps a range that fills up again from becoming many small gaps.
    private const int MaxCuts = 3;

    private readonly Lock _gate = new();

    // In the order of their keys, without overlaps. The array is replaced, and never changed.
    private volatile Gap[] _gaps = [];
    private long _number;
    private int _writes;

    public long Number => Volatile.Read(ref _number);

    public Gap[] All => _gaps;

    /// <summary>The parts of a range that lie outside the gaps which hold for a view; with null, outside all gaps.</summary>
    public static IEnumerable<(byte[] From, byte[] To)> Around(Gap[] gaps, long? number, byte[] from, byte[] to)
    {
        for (var at = FirstBeyond(gaps, from); at < gaps.Length && IsBefore(gaps[at].From, to); at++)
        {
            if (number is null || (gaps[at].IsProven && gaps[at].Since <= number))
            {
                if (IsBefore(from, gaps[at].From))
                {
                    yield return (from, gaps[at].From);
                }

                from = gaps[at].To;
            }
        }

        if (IsBefore(from, to))
        {
            yield return (from, to);
        }
    }

    /// <summary>A view has found no row in a range.</summary>
    public void Report(long number, byte[] from, byte[] to)
    {
        lock (_gate)
        {
            if (_writes > 0 || !IsBefore(from, to))
            {
                return;
            }

            var first = FirstBeyond(_gaps, from);
            Gap[] met = [.. _gaps.Skip(first).TakeWhile(gap => IsBefore(gap.From, to))];
            var found = number == _number ? [Join(met, from, to)] : Watch(met, number, from, to);
            Keep([.. _gaps.AsSpan(0, first), .. found, .. _gaps.AsSpan(first + met.Length)]);
        }
    }

    /// <summary>Begins a change of the database. No gap is added until the result is disposed.</summary>
    public Writing BeginWrite()
    {
        lock (_gate)
        {
            _writes++;
            Interlocked.Increment(ref _number);
            return new(this, _gaps);
        }
    }

    private static bool IsBefore(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other) => one.SequenceCompareTo(other) < 0;

    // The place of the first gap that ends after a key.
    private static int FirstBeyond(Gap[] gaps, ReadOnlySpan<byte> key)
    {
        var low = 0;
        var high = gaps.Length;
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = IsBefore(key, gaps[middle].To) ? (low, middle) : (middle + 1, high);
        }

        return low;
    }

    private Gap Join(Gap[] met, byte[] from, byte[] to) =>
        new(
            met is [{ IsProven: true } first, ..] && IsBefore(first.From, from) ? first.From : from,
            met is [.., { IsProven: true } last] && IsBefore(to, last.To) ? last.To : to,
            _number,
            IsProven: true
        );

    private IEnumerable<Gap> Watch(Gap[] met, long number, byte[] from, byte[] to) =>
        met.Select(gap =>
                !gap.IsProven && gap.Since <= number && !IsBefore(gap.From, from) && !IsBefore(to, gap.To)
                    ? gap with
                    {
                        IsProven = true,
                        Since = _number,
                    }
                    : gap
            )
            .Concat(Around(met, null, from, to).Select(part => new Gap(part.From, part.To, _number, IsProven: false)))
            .OrderBy(static gap => gap.From, KeyComparer.Instance);

    // The gap of a queue that is in use keeps being renewed.
    private void Keep(Gap[] gaps) =>
        _gaps =
            gaps.Length <= MaxGaps
                ? gaps
                :
                [
                    .. gaps.OrderBy(static gap => gap.Since)
                        .TakeLast(MaxGaps / 2)
                        .OrderBy(static gap => gap.From, KeyComparer.Instance),
                ];

    /// <summary>Keys into which nothing was written since a number. If it is proven, they have had no row since.</summary>
    internal sealed record Gap(byte[] From, byte[] To, long Since, bool IsProven, int Cuts = 0);

    /// <summary>A change of the database, which must cut or forget its gaps before its rows become visible.</summary>
    internal sealed class Writing(DeletedKeyRanges owner, Gap[] gaps) : IDisposable
    {
        private readonly Dictionary<Gap, (byte[] Least, byte[] Greatest)> _hits = [];

        public void OnPut(ReadOnlySpan<byte> key)
        {
            var at = FirstBeyond(gaps, key);
            if (at < gaps.Length && !IsBefore(key, gaps[at].From))
            {
                var isFirst = !_hits.TryGetValue(gaps[at], out var hit);
                _hits[gaps[at]] = (
                    isFirst || IsBefore(key, hit.Least) ? key.ToArray() : hit.Least,
                    isFirst || IsBefore(hit.Greatest, key) ? key.ToArray() : hit.Greatest
                );
            }
        }

        /// <summary>Takes the keys of <see cref="OnPut"/> out of the gaps. Only one thread of a store may use this.</summary>
        public void Cut()
        {
            if (_hits.Count > 0)
            {
                Replace(gap =>
                {
                    if (!_hits.TryGetValue(gap, out var hit))
                    {
                        return [gap];
                    }

                    if (gap.Cuts == MaxCuts)
                    {
                        return [];
                    }

                    var cut = gap with { Cuts = gap.Cuts + 1 };
                    return [cut with { To = hit.Least }, cut with { From = [.. hit.Greatest, 0] }];
                });
            }
        }

        public void Forget(long generation)
        {
            var prefix = StateKeys.FirstRow(generation);
            Replace(gap => gap.From.AsSpan().StartsWith(prefix) ? [] : [gap]);
        }

        public void Dispose()
        {
            lock (owner._gate)
            {
                owner._writes--;
                Interlocked.Increment(ref owner._number);
            }
        }

        private void Replace(Func<Gap, IEnumerable<Gap>> restOf)
        {
            lock (owner._gate)
            {
                owner.Keep([.. owner._gaps.SelectMany(restOf).Where(static gap => IsBefore(gap.From, gap.To))]);
            }
        }
    }
}
