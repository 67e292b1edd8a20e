namespace Orleans.Raft.Admin;

/// <summary>
/// Joins the two phases of a restore into one percentage. A restore first verifies the backup, counting bytes, and then
/// writes it, counting records. So the second phase shows by its other total.
/// </summary>
internal sealed class RestoreProgress(Job job) : IProgress<RaftBackupProgress>
{
    // Reading is much faster than writing.
    private const int VerifyingPercent = 20;

    private long _bytes;

    public void Report(RaftBackupProgress value)
    {
        if (value.Total == 0)
        {
            job.Report(value);
            return;
        }

        if (_bytes == 0)
        {
            _bytes = value.Total;
        }

        var share = Math.Min(1, (double)value.Done / value.Total);
        var percent =
            value.Total == _bytes ? share * VerifyingPercent : VerifyingPercent + (share * (100 - VerifyingPercent));
        job.Report(value with { Done = (long)percent, Total = 100 });
    }
}
