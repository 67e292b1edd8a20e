using RocksDbSharp;

namespace Orleans.Raft.Storage.Engine;

internal sealed partial class RocksStateStore
{
    /// <summary>A generation at one moment. Holds the database open until it is disposed.</summary>
    /// <param name="store">The store.</param>
    /// <param name="generation">The generation.</param>
    /// <param name="snapshot">The database at that moment.</param>
    /// <param name="options">Read from the snapshot.</param>
    /// <param name="pending">What was not in the database yet at that moment; null for nothing.</param>
    /// <param name="held">Holds the database open.</param>
    private sealed class RocksView(
        RocksStateStore store,
        long generation,
        Snapshot snapshot,
        ReadOptions options,
        PendingRows? pending,
        UseGate.Use held
    ) : IStateView
    {
        private ReadOptions? _onceOptions;
        private int _isDisposed;

        public AppliedState Applied { get; } = pending?.VisibleApplied ?? store.ReadApplied(generation, options);

        public byte[]? Get(ReadOnlySpan<byte> key)
        {
            ObjectDisposedException.ThrowIf(_isDisposed != 0, this);
            return pending is not null && pending.TryGet(key, mayShare: false, out var value)
                ? value
                : store.Get(generation, key, options);
        }

        public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
        {
            ObjectDisposedException.ThrowIf(_isDisposed != 0, this);
            var stored = ScanStored(from, to);
            return pending?.Scan(from, to, stored) ?? stored;
        }

        private IEnumerable<StateRow> ScanStored(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
        {
            var prefix = StateKeys.FirstRow(generation);
            var first = new byte[StateKeys.PrefixSize + from.Length];
            StateKeys.WriteRow(first, generation, from.Span);
            using var use = store._gate.Enter();

            // Snapshots and checksums read everything once, and would push what others need out of the cache.
            var reading = from.IsEmpty
                ? _onceOptions ??= new ReadOptions().SetSnapshot(snapshot).SetFillCache(false)
                : options;
            using var iterator = store._database.NewIterator(null, reading);
            for (iterator.Seek(first); iterator.Valid(); iterator.Next())
            {
                var key = iterator.Key();
                if (
                    !key.AsSpan().StartsWith(prefix)
                    || (!to.IsEmpty && key.AsSpan(StateKeys.PrefixSize).SequenceCompareTo(to.Span) >= 0)
                )
                {
                    break;
                }

                yield return new StateRow(key[StateKeys.PrefixSize..], iterator.Value());
            }

            store.ThrowIfDamaged(iterator);
        }

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
            {
                // The snapshot must be released before the database closes; the other order crashes the process.
                snapshot.Dispose();
                held.Dispose();
            }
        }
    }
}
