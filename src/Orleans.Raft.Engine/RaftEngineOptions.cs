using System.ComponentModel;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Configuration;

/// <summary>Settings of the engine: the durable log of all groups of a silo, and the state store beside it.</summary>
/// <remarks>
/// Sizes that you do not set are reduced on a small volume, and in a process with little memory; the state store
/// gets more where there is much memory. The properties show the defaults for 2 to 4 GiB of available memory and a
/// volume of at least 4 GiB. A value that you set is used as it is. A silo reads these options from the configuration
/// section <c>Orleans:Raft:Engine</c>, and values that are set in code take precedence.
/// </remarks>
public sealed class RaftEngineOptions
{
    /// <summary>Default of <see cref="SegmentBytes"/>.</summary>
    public const long DefaultSegmentBytes = 64 << 20;

    /// <summary>Default of <see cref="MaxBatchBytes"/>.</summary>
    public const int DefaultMaxBatchBytes = 4 << 20;

    /// <summary>Default of <see cref="MaxQueuedBytes"/>.</summary>
    public const long DefaultMaxQueuedBytes = 64 << 20;

    /// <summary>Default of <see cref="CacheBytes"/>.</summary>
    public const long DefaultCacheBytes = 64 << 20;

    /// <summary>Default of <see cref="ReserveBytes"/>.</summary>
    public const long DefaultReserveBytes = 128 << 20;

    /// <summary>Default of <see cref="StateMemoryBytes"/>.</summary>
    public const long DefaultStateMemoryBytes = 128 << 20;

    /// <summary>Default of <see cref="StateWriteBufferBytes"/>.</summary>
    public const long DefaultStateWriteBufferBytes = 16 << 20;

    /// <summary>Default of <see cref="IdleMark"/>.</summary>
    public static readonly TimeSpan DefaultIdleMark = TimeSpan.FromMilliseconds(50);

    internal SizeOption Segment { get; } = new(DefaultSegmentBytes);

    internal SizeOption Queued { get; } = new(DefaultMaxQueuedBytes);

    internal SizeOption Cache { get; } = new(DefaultCacheBytes);

    internal SizeOption StateMemory { get; } = new(DefaultStateMemoryBytes);

    internal SizeOption StateWriteBuffer { get; } = new(DefaultStateWriteBufferBytes);

    /// <summary>Size of the files that the state store's compactions write.</summary>
    internal long StateFileBytes { get; init; } = DefaultSegmentBytes;

    /// <summary>Bytes of rows that may wait in managed memory for the state store's writer.</summary>
    internal long StatePendingBytes { get; init; } = StateOverlay.DefaultMaxBytes;

    /// <summary>How often the state store looks for space to give back.</summary>
    internal TimeSpan ReclaimInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Time without a new segment after which the log's directory is shrunk.</summary>
    internal TimeSpan QuietTime { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Whether the directory has a <see cref="Ballast"/>.</summary>
    internal bool HasBallast { get; init; }

    /// <summary>
    /// Size of a segment file of the log. The first ones are smaller, from 1 MiB on, so that a log that is hardly used
    /// takes little room.
    /// </summary>
    /// <value>Defaults to 64 MiB, or at most 1/64 of the volume. 64 KiB to 1 GiB.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public long SegmentBytes
    {
        get => Segment.Read();
        set => Segment.Write(value);
    }

    /// <summary>How much is gathered into one write and one fsync.</summary>
    /// <value>Defaults to 4 MiB.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public int MaxBatchBytes { get; set; } = DefaultMaxBatchBytes;

    /// <summary>
    /// The number of queued bytes at which the log reports itself full, so that no more proposals are admitted.
    /// </summary>
    /// <value>Defaults to 64 MiB, or at most 1/32 of the memory that is available to .NET.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public long MaxQueuedBytes
    {
        get => Queued.Read();
        set => Queued.Write(value);
    }

    /// <summary>
    /// Memory for recent entries, so that sending and applying them doesn't read the disk. An entry from another silo
    /// keeps the message that delivered it in memory, and the whole message is counted.
    /// </summary>
    /// <value>Defaults to 64 MiB, or at most 1/32 of the memory that is available to .NET.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public long CacheBytes
    {
        get => Cache.Read();
        set => Cache.Write(value);
    }

    /// <summary>
    /// Idle time after which the log writes a marker that all earlier batches are durable. Until then, a damaged last
    /// batch can't be distinguished from one that a crash interrupted.
    /// </summary>
    /// <value>Defaults to 50 ms.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TimeSpan IdleMark { get; set; } = DefaultIdleMark;

    /// <summary>
    /// Native memory of the state store: cached blocks and unflushed writes together. The garbage collector does not
    /// see it.
    /// </summary>
    /// <value>
    /// Defaults to 128 MiB with 2 to 4 GiB of memory available to .NET: to 1/16 of it below that, and to 1/32 of it
    /// above, up to 1 GiB.
    /// </value>
    public long StateMemoryBytes
    {
        get => StateMemory.Read();
        set => StateMemory.Write(value);
    }

    /// <summary>
    /// Bytes of writes after which the state store flushes by itself. Unflushed writes are replayed from the log after
    /// a crash, so this also determines how much of the log must be kept.
    /// </summary>
    /// <value>
    /// Defaults to an eighth of <see cref="StateMemoryBytes"/>, from 16 MiB to 64 MiB; but to no more than a quarter of
    /// it, and no more than 1/128 of the volume.
    /// </value>
    public long StateWriteBufferBytes
    {
        get => StateWriteBuffer.Read();
        set => StateWriteBuffer.Write(value);
    }

    /// <summary>
    /// Bytes per second that the state store's compactions may read, and so about what they write. The limit leaves the
    /// disk time for the log's fsyncs, for which every write waits. Set it to half of the volume's throughput. If
    /// compactions fall behind, callers are slowed down. If it is set, rows leave the cache when they are flushed,
    /// because compactions would read cached rows beyond the limit.
    /// </summary>
    /// <value>
    /// Defaults to null: 64 MiB for each processor, up to 256 MiB, which all silos of the process share. At least 64
    /// KiB.
    /// </value>
    public long? StateCompactionBytesPerSecond { get; set; }

    /// <summary>
    /// Space kept free on the data directory's volume. With less free space the silo rejects writes, cuts its logs,
    /// and hands its leadership to silos that have room. It resumes by itself when space is free again. The membership
    /// table may use the reserve, so that the silo can still restart.
    /// </summary>
    /// <value>Defaults to 128 MiB, and is never more than a tenth of the volume. 0 keeps nothing free.</value>
    public long ReserveBytes { get; set; } = DefaultReserveBytes;

    /// <summary>
    /// For how long the silo's files may keep content that was cleared or overwritten. To drop it, the silo rewrites
    /// all its files after half to three quarters of this time.
    /// </summary>
    /// <value>Defaults to one day. 10 seconds to 3,650 days.</value>
    public TimeSpan DeletedDataRetention { get; set; } = TimeSpan.FromDays(1);

    /// <summary>
    /// Opens a data directory also where its file system has no locks, as some network file systems. Nothing then keeps
    /// a second process from opening the same directory, which damages the log of both.
    /// </summary>
    /// <value>Defaults to false: such a directory is refused.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool AcceptMissingLocks { get; set; }

    /// <summary>Throws if a value is out of its range, naming option, value and range.</summary>
    public void Validate()
    {
        Check(nameof(SegmentBytes), SegmentBytes, 64 << 10, 1 << 30);
        Check(nameof(MaxBatchBytes), MaxBatchBytes, 4 << 10, 256 << 20);
        Check(nameof(MaxQueuedBytes), MaxQueuedBytes, 4 << 10, long.MaxValue);
        Check(nameof(CacheBytes), CacheBytes, 0, long.MaxValue);
        Check(nameof(ReserveBytes), ReserveBytes, 0, long.MaxValue);
        Check(nameof(StateMemoryBytes), StateMemoryBytes, 4 << 20, long.MaxValue);
        Check(nameof(StateWriteBufferBytes), StateWriteBufferBytes, 64 << 10, StateMemoryBytes);
        Check(nameof(StateCompactionBytesPerSecond), StateCompactionBytesPerSecond ?? 64 << 10, 64 << 10, 1L << 40);
        Check(
            nameof(DeletedDataRetention),
            DeletedDataRetention.Ticks,
            10 * TimeSpan.TicksPerSecond,
            3650 * TimeSpan.TicksPerDay
        );
        Check(nameof(IdleMark), IdleMark.Ticks, TimeSpan.TicksPerMillisecond, TimeSpan.TicksPerHour);
    }

    private static void Check(string option, long value, long least, long most)
    {
        if (value < least || value > most)
        {
            throw new ArgumentOutOfRangeException(
                option,
                value,
                $"RaftEngineOptions.{option} must be from {least} to {most}."
            );
        }
    }
}
