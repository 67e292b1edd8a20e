using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Rows;

/// <summary>Passes a command's accesses on to other rows, and learns the key of each row that it changes.</summary>
internal abstract class ChangeTrackingRows(IScannedRows rows) : IScannedRows
{
    private static readonly byte[] Changed = [1];

    public long Generation => rows.Generation;

    public byte[]? Get(ReadOnlySpan<byte> key) => rows.Get(key);

    public RowHint HintFor(ReadOnlySpan<byte> key) => rows.HintFor(key);

    public void MarkBulk() => rows.MarkBulk();

    public List<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int maxRows, long maxBytes) =>
        rows.Scan(from, to, maxRows, maxBytes);

    public void Put(ReadOnlySpan<byte> key, byte[] value)
    {
        rows.Put(key, value);
        Record(key);
    }

    public void Delete(ReadOnlySpan<byte> key)
    {
        rows.Delete(key);
        Record(key);
    }

    public void Delete(ReadOnlySpan<byte> key, int valueBytes)
    {
        rows.Delete(key, valueBytes);
        Record(key);
    }

    /// <summary>The key of the row that records the change of another one; null if that change is of no interest.</summary>
    protected abstract byte[]? ChangeRecordOf(ReadOnlySpan<byte> key);

    private void Record(ReadOnlySpan<byte> key)
    {
        if (ChangeRecordOf(key) is { } changeRecord)
        {
            rows.Put(changeRecord, Changed);
        }
    }
}
