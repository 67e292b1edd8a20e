namespace Orleans.Raft.Storage.States;

/// <summary>Estimates whether most reads are soon followed by a write of the same grain (docs/monitoring.md#overload).</summary>
/// <remarks>
/// A grain that is activated to change its state reads it first. If an overloaded silo serves that read and rejects the
/// write, the grain has been activated in vain. It is cheaper to let the read wait, or to reject it. But callers that
/// only read must not suffer for the writers, so the silo does that only while most of its reads are of the first kind.
/// Threads use this class without a lock, since a lost count does no harm.
/// </remarks>
internal sealed class ReadThenWriteEstimator
{
    // The counts are halved after so many reads, and a read is remembered for about as long.
    private const int Memory = 8192;

    private readonly uint[] _recent = new uint[Memory];
    private int _reads;
    private int _followed;

    /// <summary>True if more than half of the recent reads were followed by a write.</summary>
    public bool AreMost => 2 * _followed > _reads;

    /// <summary>A read was answered.</summary>
    public void OnRead(GrainId grain)
    {
        var hash = grain.GetUniformHashCode();
        _recent[hash % Memory] = hash;
        if (++_reads >= Memory)
        {
            _reads = _reads / 2;
            _followed = _followed / 2;
        }
    }

    /// <summary>A write was requested.</summary>
    public void OnWrite(GrainId grain)
    {
        var hash = grain.GetUniformHashCode();
        if (hash != 0 && _recent[hash % Memory] == hash)
        {
            _recent[hash % Memory] = 0;
            _followed++;
        }
    }
}
