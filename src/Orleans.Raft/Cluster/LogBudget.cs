namespace Orleans.Raft.Cluster;

/// <summary>
/// How large a silo's logs may grow. Normally each log has an equal share of the configured bytes. The volume sets a
/// second limit, for all logs together: a part of the space that the log's files take now or could still take. It
/// falls as the state and other programs' files grow. Above it, every log that is not small is cut.
/// </summary>
/// <param name="Total">Bytes of entries that the volume has room for.</param>
/// <param name="Share">Bytes from which on one log is cut.</param>
/// <param name="IsExceeded">True if the logs together exceed <paramref name="Total"/>.</param>
/// <param name="HeldEntries">Entries that one log may keep for members that lack them.</param>
internal readonly record struct LogBudget(long Total, long Share, bool IsExceeded, long HeldEntries)
{
    // The log's files may take twice the bytes of its entries, so half of the space is the most that can work. The
    // default leaves most of it to the state and its compactions.
    private const int ConfiguredPart = 2;
    private const int DefaultPart = 6;

    private const long LeastTotal = 1 << 20;

    // One busy log must not take the whole budget.
    private const int LeastShares = 16;

    /// <summary>The budget of a silo with so many replicas.</summary>
    public static LogBudget Of(RaftSiloSettings settings, LogStoreStatus status, int replicas)
    {
        var shares = Math.Max(LeastShares, replicas);
        var total = TotalOf(settings, status);
        var held = settings.HeldEntries / shares;

        // The minimum keeps a follower that is briefly behind from needing a snapshot.
        var usual = Math.Max(settings.LeastCompactionBytes, settings.CompactionBytes / shares);

        // Half a share, so that one round gets well below the limit.
        return status.LiveBytes > total
            ? new LogBudget(total, Math.Min(usual, total / shares / 2), IsExceeded: true, held)
            : new LogBudget(total, usual, IsExceeded: false, held);
    }

    /// <summary>True while the logs take less than half of what they may take together.</summary>
    public static bool HasSpare(RaftSiloSettings settings, LogStoreStatus status) =>
        status.LiveBytes < Math.Min(TotalOf(settings, status), settings.CompactionBytes) / 2;

    /// <summary>The same as <see cref="Total"/>.</summary>
    public static long TotalOf(RaftSiloSettings settings, LogStoreStatus status) =>
        status switch
        {
            { Shortage: not null } => LeastTotal,
            { RoomBytes: { } room } => Math.Max(
                LeastTotal,
                (room + status.TotalBytes) / (settings.HasConfiguredCompactionBytes ? ConfiguredPart : DefaultPart)
            ),
            _ => settings.LogMemoryBytes,
        };
}
