namespace Orleans.Raft;

/// <summary>
/// The applied state of all groups of one silo, as rows in key order. Rows are kept by generation
/// (<see cref="ILogStore.NewGeneration"/>), not by group name, so a group never sees rows that an earlier incarnation
/// left behind (docs/safety/disk.md#applied-index).
/// </summary>
/// <remarks>
/// The Raft log serves as this store's write-ahead log: a batch is visible at once, but durable only after a flush. A
/// crash may lose the latest batches, but never part of a batch or a batch written before the last completed flush. So
/// the log may be compacted only up to <see cref="GetDurableApplied"/>. A snapshot is received by writing its rows
/// under a new generation, verifying them, flushing, and making that generation current with
/// <see cref="WriteBatch.ResetTo"/> (docs/safety/disk.md#snapshots); generations that no log names are deleted.
/// </remarks>
internal interface IStateStore : IAsyncDisposable
{
    /// <summary>Raised once, on a pool thread, when the store stops for good.</summary>
    event Action<LogStoreException>? Failed;

    /// <summary>
    /// Generations that hold any data. Rows without an applied record are left from an interrupted snapshot, which
    /// writes that record last.
    /// </summary>
    IReadOnlyCollection<long> Generations { get; }

    /// <summary>
    /// How far the generation is applied, as reads see it; <see cref="AppliedState.None"/> for one that holds nothing.
    /// </summary>
    AppliedState GetApplied(long generation);

    /// <summary>
    /// How far the generation is applied on disk; read from the disk, never inferred (docs/safety/disk.md#applied-index).
    /// </summary>
    AppliedState GetDurableApplied(long generation);

    /// <summary>The row's value, or null where there is none.</summary>
    /// <exception cref="CorruptionException">The data on disk is damaged or unreadable.</exception>
    byte[]? Get(long generation, ReadOnlySpan<byte> key);

    /// <summary>
    /// Makes a batch visible atomically; the store writes it to disk in the background. The task completes late while
    /// the store cannot keep up, which gives the caller back-pressure (docs/safety/liveness.md#back-pressure). Batches
    /// of one generation take effect in the order of the calls.
    /// </summary>
    /// <param name="batch">Belongs to the store until the task completes; may be reused afterwards.</param>
    ValueTask WriteAsync(StateBatch batch);

    /// <summary>Makes durable everything that was written before the call.</summary>
    ValueTask FlushAsync(CancellationToken cancellationToken);

    /// <summary>A view of one generation that later writes don't change. Dispose it before the store.</summary>
    IStateView OpenView(long generation);

    /// <summary>
    /// Deletes a generation's rows and applied record. A crash before the next flush may bring them back, so the caller
    /// must again delete generations that no log names.
    /// </summary>
    ValueTask DeleteAsync(long generation);
}

/// <summary>A generation as it was at one moment: the source of a snapshot.</summary>
internal interface IStateView : IDisposable
{
    /// <summary>How far it is applied.</summary>
    AppliedState Applied { get; }

    /// <summary>The row's value, or null where there is none.</summary>
    /// <exception cref="CorruptionException">The data on disk is damaged or unreadable.</exception>
    byte[]? Get(ReadOnlySpan<byte> key);

    /// <summary>Rows from a key on, in ascending order of their bytes.</summary>
    /// <param name="from">First key; empty starts at the first row.</param>
    /// <param name="to">First key that is left out; empty goes on to the last row.</param>
    /// <exception cref="CorruptionException">The data on disk is damaged or unreadable.</exception>
    IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to);
}

/// <summary>One row.</summary>
/// <param name="Key">Its key.</param>
/// <param name="Value">Its value.</param>
public readonly record struct StateRow(byte[] Key, byte[] Value);
