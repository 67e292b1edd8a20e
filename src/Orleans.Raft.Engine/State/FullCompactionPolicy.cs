namespace Orleans.Raft.Storage.Engine;

/// <summary>What a state store's files hold.</summary>
/// <param name="Bytes">Size of all files.</param>
/// <param name="OldRows">Rows in the last level, which has the oldest ones.</param>
/// <param name="NewRows">Rows and deletions elsewhere. Each may hide one row of the last level.</param>
internal readonly record struct StateFiles(long Bytes, long OldRows, long NewRows);

/// <summary>
/// Decides when all files of the state store are compacted. RocksDB compacts a level when it has grown, and deletions
/// hardly make it grow, so the rows that they hide would stay on the disk until much else is written. A compaction is
/// due when a quarter of the files is believed to be garbage and the store is calm. Replicas report the bytes that their
/// commands free. For what they can't report, such as deletions before a restart, the number of newer rows gives an
/// estimate. It is used only after the store has been quiet for a while, and less and less often where it proves wrong:
/// new states look the same as overwritten ones.
/// <para>
/// Deletions also cost time. Each change of an indexed value leaves one among the index's entries, where scans step over
/// it. They are too scattered for <see cref="DeletedKeyRanges"/>, and too small to count as garbage. So a compaction is
/// also due once recent scans have spent about as much time on deletions as it would take.
/// </para>
/// </summary>
/// <param name="leastBytes">Less garbage than this is left alone.</param>
internal sealed class FullCompactionPolicy(long leastBytes)
{
    private const int GarbagePart = 4;

    // A store is calm while less than this is written and freed between two checks.
    private const long CalmBytes = 8 << 20;

    // Below this it is quiet. Callers can keep a calm store's processors busy.
    private const long QuietBytes = 1 << 20;

    // A quiet store also has few reads, and has stayed so for some checks: a compaction outlasts a pause in the load.
    private const int QuietReads = 1000;
    private const int QuietChecks = 18;

    // What a compaction costs, in steps over a deleted row: at least, for each row, and for the bytes of the files.
    private const long LeastSteps = 250_000;
    private const int StepsPerRow = 2;
    private const int BytesPerStep = 64;

    // Each check forgets this part of the steps, so that a trickle of them never adds up to a large compaction.
    private const int ForgottenPart = 16;

    private static readonly TimeSpan FirstDoubt = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan LongestDoubt = TimeSpan.FromHours(6);
    private static readonly TimeSpan LongestDelay = TimeSpan.FromMinutes(4);

    private long _freed;
    private long _steps;
    private int _quietChecks;
    private TimeSpan _restUntil;
    private TimeSpan _doubt;
    private TimeSpan _doubtUntil;

    /// <summary>
    /// True if the ranges of deleted generations are to be compacted now. That rewrites all of level 0 each time, and
    /// replicas leave while their silo sends snapshots, so it waits for quiet if the volume has ample room.
    /// </summary>
    /// <param name="waited">Time since the first of them was deleted.</param>
    /// <param name="files">The store's files.</param>
    /// <param name="written">Bytes written since the last check.</param>
    /// <param name="room">Free bytes on the volume.</param>
    public static bool AreRangesDue(TimeSpan waited, StateFiles files, long written, long room) =>
        written < QuietBytes || room < 2 * files.Bytes || waited >= LongestDelay;

    /// <summary>Checks the store; true if it is to be compacted now.</summary>
    /// <param name="now">A monotonic time.</param>
    /// <param name="files">Its files.</param>
    /// <param name="written">Bytes written since the last check.</param>
    /// <param name="freed">Bytes that replicas have reported as freed since the last check.</param>
    /// <param name="room">Free bytes on the volume.</param>
    /// <param name="stepBytes">Room that the smallest step of a compaction needs before it deletes its input.</param>
    /// <param name="reads">Rows that were read from the database since the last check.</param>
    public bool IsDue(
        TimeSpan now,
        StateFiles files,
        long written,
        long freed,
        long room,
        long stepBytes,
        long reads = 0
    )
    {
        _freed += freed;
        _quietChecks = written < QuietBytes && reads < QuietReads ? Math.Min(_quietChecks + 1, QuietChecks) : 0;
        var hidden =
            now < _doubtUntil || _quietChecks < QuietChecks
                ? 0
                : Math.Min(1, (double)files.NewRows / Math.Max(1, files.OldRows));
        var garbage = Math.Min(files.Bytes, Math.Max(_freed, (long)(files.Bytes * hidden)));
        return written + freed < CalmBytes
            && now >= _restUntil
            && garbage >= Math.Max(leastBytes, files.Bytes / GarbagePart)
            && room > Math.Min(stepBytes, files.Bytes - Math.Min(_freed, files.Bytes));
    }

    /// <summary>Checks the scans; true if the store is to be compacted now for their sake.</summary>
    /// <param name="now">A monotonic time.</param>
    /// <param name="files">Its files.</param>
    /// <param name="changed">Bytes written and freed since the last check.</param>
    /// <param name="skipped">Deleted rows that scans have stepped over since the last check.</param>
    /// <param name="room">Free bytes on the volume, beyond its reserve.</param>
    public bool SlowsScans(TimeSpan now, StateFiles files, long changed, long skipped, long room)
    {
        _steps += skipped - (_steps / ForgottenPart);
        var cost = LeastSteps + (StepsPerRow * (files.OldRows + files.NewRows)) + (files.Bytes / BytesPerStep);
        return _steps >= cost && changed < CalmBytes && now >= _restUntil && room > 2 * files.Bytes;
    }

    /// <summary>A compaction has ended.</summary>
    /// <param name="now">A monotonic time.</param>
    /// <param name="duration">How long it took.</param>
    /// <param name="before">Size of the files before it.</param>
    /// <param name="after">Their size now.</param>
    public void OnCompacted(TimeSpan now, TimeSpan duration, long before, long after)
    {
        var wasWorthIt = before - after >= before / GarbagePart / 2;
        _doubt = wasWorthIt
            ? TimeSpan.Zero
            : TimeSpan.FromTicks(Math.Clamp(4 * _doubt.Ticks, FirstDoubt.Ticks, LongestDoubt.Ticks));
        _freed = 0;
        _steps = 0;
        _restUntil = now + WorkPause.After(duration);
        _doubtUntil = now + _doubt;
    }
}
