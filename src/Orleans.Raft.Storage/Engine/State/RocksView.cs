using RocksDbSharp;

namespace Orleans.Raft.Storage.Engine;

internal sealed partial class RocksStateStore
{
    /// <summary>A generation at one moment. Holds the database open until it is disposed.</summary>
    private sealed class RocksView : IStateView
    {
        private readonly RocksStateStore _store;
        private readonly long _generation;
        private readonly Snapshot _snapshot;
        private readonly ReadOptions _options;
        private readonly UseGate.Use _use;

        // What was not in the database yet at that moment; null for nothing.
        private readonly PendingRows? _pending;
        private ReadOptions? _onceOptions;
        private int _isDisposed;

        public RocksView(
            RocksStateStore store,
            long generation,
            Snapshot snapshot,
            PendingRows? pending,
            UseGate.Use use
        )
        {
            _store = store;
            _generation = generation;
            _snapshot = snapshot;
            _options = new ReadOptions().SetSnapshot(snapshot);
            _pending = pending;
            _use = use;
            Applied = pending?.Applied
                ?? (pending is { HidesStored: true } ? AppliedState.None : store.ReadApplied(generation, _options));
        }

        public AppliedState Applied { get; }

        public byte[]? Get(ReadOnlySpan<byte> key)
        {
            ObjectDisposedException.ThrowIf(_isDisposed != 0, this);
            return _pending is null ? _store.Get(_generation, key, _options)
                : _pending.TryGet(key, out var value) ? value?.AsSpan().ToArray()
                : _pending.HidesStored ? null
                : _store.Get(_generation, key, _options);
        }

        public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
        {
            ObjectDisposedException.ThrowIf(_isDisposed != 0, this);
            return _pending is null ? ScanStored(from, to)
                : _pending.HidesStored ? _pending.Scan(from, to, [])
                : _pending.Scan(from, to, ScanStored(from, to));
        }

        private IEnumerable<StateRow> ScanStored(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
        {
            var prefix = StateKeys.FirstRow(_generation);
            var first = new byte[StateKeys.PrefixSize + from.Length];
            StateKeys.WriteRow(first, _generation, from.Span);
            using var use = _store._gate.Enter();

            // Snapshots and checksums read everything once, and would push what others need out of the cache.
            var options = from.IsEmpty
                ? _onceOptions ??= new ReadOptions().SetSnapshot(_snapshot).SetFillCache(false)
                : _options;
            using var iterator = _store._database.NewIterator(null, options);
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

            _store.ThrowIfDamaged(iterator);
        }

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
            {
                // Before the database, always: the other order kills the process.
                _snapshot.Dispose();
                _use.Dispose();
            }
        }
    }
}
