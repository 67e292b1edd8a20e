using System.Diagnostics;

namespace Orleans.Raft.Storage.Engine;

internal sealed partial class RocksStateStore
{
    // A snapshot keeps only the rows that it can see. An iterator also keeps every file and memtable that existed when
    // it was created, even after compactions have replaced them. So a long scan continues with a new iterator on the
    // same snapshot after this many bytes, or this long.
    private const int IteratorBytes = 4 << 20;
    private const int CachedScanBytes = 256 << 10;
    private const int IteratorMilliseconds = 5000;

    /// <summary>A generation at one moment. Holds the database open until it is disposed.</summary>
    /// <param name="store">The store.</param>
    /// <param name="generation">The generation.</param>
    /// <param name="snapshot">The database at that moment.</param>
    /// <param name="options">Read from the snapshot.</param>
    /// <param name="pending">What was not in the database yet at that moment; null for nothing.</param>
    /// <param name="number">That of the store's <see cref="DeletedKeyRanges"/>, from before the snapshot.</param>
    /// <param name="held">Holds the database open; null if a view that is disposed later owns the snapshot.</param>
    private sealed class RocksView(
        RocksStateStore store,
        long generation,
        RocksSnapshot snapshot,
        RocksReadOptions options,
        PendingView? pending,
        long number,
        DatabaseCloseGuard.Use? held
    ) : IStateView, IBackwardView, IBorrowedRowsView, IUncachedView
    {
        private readonly DeletedKeyRanges.Gap[] _gaps = store._gaps.All;
        private int _isDisposed;
        private bool _bypassesCache;
        private AppliedState? _applied = pending?.Applied;

        /// <summary>Whether a read that would need the disk throws RocksDB's own exception instead.</summary>
        public bool IsCachedOnly { get; init; }

        public AppliedState Applied => _applied ?? ReadApplied();

        public void BypassCache()
        {
            _bypassesCache = true;
            options.BypassCache();
        }

        public AppliedState ReadApplied()
        {
            ObjectDisposedException.ThrowIf(_isDisposed != 0, this);
            return _applied ??= store.ReadApplied(generation, options);
        }

        public byte[]? Get(ReadOnlySpan<byte> key)
        {
            ObjectDisposedException.ThrowIf(_isDisposed != 0, this);
            if (pending is not null && pending.TryGet(key, out var value))
            {
                return value;
            }

            return IsCachedOnly ? GetCached(key) : store.Get(generation, key, options);
        }

        public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
            Scan(from, to, isBackward: false, isBorrowed: false);

        public IEnumerable<StateRow> ScanBorrowed(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
            Scan(from, to, isBackward: false, isBorrowed: true);

        public IEnumerable<StateRow> ScanBackward(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
            Scan(from, to, isBackward: true, isBorrowed: false);

        private IEnumerable<StateRow> Scan(
            ReadOnlyMemory<byte> from,
            ReadOnlyMemory<byte> to,
            bool isBackward,
            bool isBorrowed
        )
        {
            ObjectDisposedException.ThrowIf(_isDisposed != 0, this);
            var stored = ScanAroundGaps(from, to, isBackward, isBorrowed);
            return pending?.Scan(from, to, stored, isBackward) ?? stored;
        }

        private IEnumerable<StateRow> ScanAroundGaps(
            ReadOnlyMemory<byte> from,
            ReadOnlyMemory<byte> to,
            bool isBackward,
            bool isBorrowed
        )
        {
            var first = RowKey(from);
            var end = to.IsEmpty ? StateKeys.FirstRow(generation + 1) : RowKey(to);
            var parts = DeletedKeyRanges.Around(_gaps, number, first, end);
            var last = default(byte[]);
            var seeks = 0;
            var allSkipped = 0L;

            // The counter is the thread's. While a row is with the caller, other scans raise it, or the thread changes.
            var counted = RocksCounters.SkippedDeletions;
            try
            {
                foreach (var part in isBackward ? parts.Reverse() : parts)
                {
                    seeks++;
                    var rows = isBackward
                        ? ScanStoredBackward(part.From, part.To)
                        : ScanStored(part.From, part.To, fillsCache: !from.IsEmpty && !_bypassesCache, isBorrowed);
                    foreach (var row in rows)
                    {
                        OnReached(row.Key);
                        yield return row;
                        counted = RocksCounters.SkippedDeletions;
                    }
                }

                OnReached(null);
            }
            finally
            {
                store._reclaimer.OnSkipped(allSkipped);
            }

            void OnReached(byte[]? key)
            {
                var skipped = RocksCounters.SkippedDeletions - counted;
                if (skipped >= DeletedKeyRanges.LeastDeletions || seeks > 1)
                {
                    var (low, high) = isBackward ? (key, last) : (last, key);
                    store._gaps.Report(
                        number,
                        low is null ? first : [.. RowKey(low), 0],
                        high is null ? end : RowKey(high)
                    );
                }

                allSkipped += skipped;
                last = key;
                seeks = 0;
            }
        }

        // Only queries read backwards, a page at a time, so the iterator needs no renewal.
        private IEnumerable<StateRow> ScanStoredBackward(byte[] first, byte[] end)
        {
            using var use = store._gate.Enter();
            for (var isOver = false; !isOver; )
            {
                using var reading = NewOptions().Between(first, end);
                using var iterator = store._database.NewIterator(reading);
                var began = Stopwatch.GetTimestamp();
                iterator.SeekToLast();
                store._slowReads.OnRead(began);
                for (; iterator.IsValid; iterator.Previous())
                {
                    store._reclaimer.OnRead();
                    end = iterator.Key.ToArray();
                    yield return new StateRow(end[StateKeys.PrefixSize..], iterator.Value.ToArray());
                }

                isOver = !MustRepeat(iterator);
            }
        }

        private IEnumerable<StateRow> ScanStored(byte[] first, byte[] end, bool fillsCache, bool isBorrowed)
        {
            using var use = store._gate.Enter();
            var keys = isBorrowed ? new ReusedArrays() : null;
            var values = isBorrowed ? new ReusedArrays() : null;

            // Without the bound, a seek steps over all deleted rows up to the next live one, wherever that is.
            // Snapshots, checksums and splits read everything once, and would push what others need out of the cache.
            // So only the beginning of a scan fills it.
            using var reading = (fillsCache ? NewOptions() : NewOptions().BypassCache()).Between([], end);
            var limit = fillsCache ? CachedScanBytes : IteratorBytes;
            for (var next = first; next is not null; limit = IteratorBytes, reading.BypassCache())
            {
                using var iterator = store._database.NewIterator(reading);
                var began = Stopwatch.GetTimestamp();

                // A coarse clock, because it is read for each row.
                var renewAt = Environment.TickCount64 + IteratorMilliseconds;
                var bytes = 0L;
                var start = next;
                var last = default(byte[]);
                iterator.Seek(start);
                store._slowReads.OnRead(began);
                for (next = null; iterator.IsValid; iterator.Next())
                {
                    if (bytes >= limit || (bytes > 0 && Environment.TickCount64 >= renewAt))
                    {
                        next = iterator.Key.ToArray();
                        break;
                    }

                    store._reclaimer.OnRead();
                    var storedKey = iterator.Key[StateKeys.PrefixSize..];
                    var key = keys?.Copy(storedKey) ?? storedKey.ToArray();
                    var value = values?.Copy(iterator.Value) ?? iterator.Value.ToArray();
                    bytes += StateKeys.PrefixSize + key.Length + value.Length;
                    last = key;
                    yield return new StateRow(key, value);
                }

                if (MustRepeat(iterator))
                {
                    next = last is null ? start : [.. RowKey(last), 0];
                }
            }
        }

        private RocksReadOptions NewOptions() => new(IsCachedOnly ? ReadTier.Cache : ReadTier.All, snapshot);

        private byte[]? GetCached(ReadOnlySpan<byte> key)
        {
            var length = StateKeys.PrefixSize + key.Length;
            var whole = key.Length <= ShortKey ? stackalloc byte[length] : new byte[length];
            StateKeys.WriteRow(whole, generation, key);
            var row = store._database.Get(whole, options);
            store._cache.OnLookup(hasReadFile: false);
            store._reclaimer.OnRead();
            return row;
        }

        // Throws if the iterator has ended with an error that waiting does not mend.
        private bool MustRepeat(RocksIterator iterator)
        {
            if (IsCachedOnly)
            {
                iterator.ThrowIfFailed();
                return false;
            }

            return store.PauseIfOutOfFiles(iterator);
        }

        private byte[] RowKey(ReadOnlyMemory<byte> key)
        {
            var whole = new byte[StateKeys.PrefixSize + key.Length];
            StateKeys.WriteRow(whole, generation, key.Span);
            return whole;
        }

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
            {
                pending?.Dispose();

                // The snapshot must be released before the database closes; the other order crashes the process.
                if (held is { } use)
                {
                    options.Dispose();
                    snapshot.Dispose();
                    use.Dispose();
                }
            }
        }
    }
}
