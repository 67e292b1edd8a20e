using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Brings the rows of a snapshot into the state store. A large snapshot is loaded in bulk where the store can do that.
/// A small one is written as a batch, since a file for each of a thousand small groups would cost more than it saves.
/// </summary>
internal sealed class SnapshotRowWriter(IStateStore store, long generation) : IDisposable
{
    private const int BulkBytes = 1 << 20;

    private readonly List<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> _rows = [];
    private ReadOnlyMemory<byte>? _lastKey;
    private long _bytes;
    private IBulkLoad? _load;

    /// <summary>Takes the rows of a part. False if the volume has no room for them.</summary>
    /// <param name="rows">The rows.</param>
    /// <param name="applied">With the last part: the applied record. It is written last, and all is flushed.</param>
    /// <exception cref="WireFormatException">The keys don't ascend.</exception>
    public async ValueTask<bool> TryAddAsync(
        ImmutableArray<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> rows,
        AppliedState? applied
    )
    {
        Gather(rows);
        if (store is IBulkLoadStore bulk && _bytes >= BulkBytes)
        {
            _load ??= bulk.BeginLoad(generation);
            if (!await _load.TryAddAsync(_rows, isLast: applied is not null).ConfigureAwait(false))
            {
                return false;
            }

            _rows.Clear();
        }

        if (applied is not null || (store is not IBulkLoadStore && _rows.Count > 0))
        {
            var batch = new StateBatch(store, generation) { Applied = applied };
            _rows.ForEach(row => batch.Put(row.Key.Span, OwnArray(row.Value)));
            _rows.Clear();
            await store.WriteAsync(batch).ConfigureAwait(false);
        }

        if (applied is not null)
        {
            await store.FlushAsync(CancellationToken.None).ConfigureAwait(false);
        }

        return true;
    }

    /// <inheritdoc/>
    public void Dispose() => _load?.Dispose();

    // The parser has made an array for each value already.
    private static byte[] OwnArray(ReadOnlyMemory<byte> value) =>
        MemoryMarshal.TryGetArray(value, out var whole) && whole.Count == whole.Array!.Length
            ? whole.Array
            : value.ToArray();

    private void Gather(ImmutableArray<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> rows)
    {
        foreach (var row in rows)
        {
            if (_lastKey is { } last && last.Span.SequenceCompareTo(row.Key.Span) >= 0)
            {
                throw new WireFormatException("Rows of a snapshot: expected ascending keys, found others.");
            }

            _lastKey = row.Key;
            _bytes += row.Key.Length + row.Value.Length;
            _rows.Add(row);
        }
    }
}
