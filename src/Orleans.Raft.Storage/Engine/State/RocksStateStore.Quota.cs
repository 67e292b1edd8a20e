using RocksDbSharp;

namespace Orleans.Raft.Storage.Engine;

/// <content>Repeats a flush that has failed because of a quota (<see cref="QuotaListener"/>).</content>
internal sealed partial class RocksStateStore
{
    internal void RepeatFlush()
    {
        using var use = _gate.TryEnter();
        try
        {
            if (use is not null && !TryStartFlush())
            {
                var bytes = ReadNumber("rocksdb.cur-size-all-mem-tables");
                _handles.Quota.FlushIfFits(bytes, () => _database.Flush(_handles.FlushOptions));
            }
        }
        catch (RocksDbException e)
        {
            // RocksDB recovers from a full disk by itself.
            if (!MayGetRoom(e))
            {
                Fail(e);
            }
        }
    }

    // Once all memtables are full, RocksDB starts a flush only for a caller that waits for it.
    private bool TryStartFlush()
    {
        try
        {
            _database.Flush(_handles.FlushLaterOptions);
            return true;
        }
        catch (RocksDbException e) when (e.Message.Contains("Writes have been stopped", StringComparison.Ordinal))
        {
            return false;
        }
    }
}
