namespace Orleans.Raft;

/// <summary>What an erasure has deleted, and what remains. It names no key, so it can be kept.</summary>
public sealed class RaftErasureReceipt
{
    internal RaftErasureReceipt() { }

    /// <summary>Identifies the erasure, also in the silos' logs.</summary>
    public Guid Id { get; internal init; }

    /// <summary>The text of <see cref="RaftErasure.WithNote"/>; null if there was none.</summary>
    public string? Note { get; internal init; }

    /// <summary>Since when the content is in no file of any silo.</summary>
    public DateTimeOffset Completed { get; internal init; }

    /// <summary>What it has found and deleted.</summary>
    public IReadOnlyList<RaftErasedItems> Deleted { get; internal init; } = [];

    /// <summary>The places that still have the keys, but no content.</summary>
    public IReadOnlyList<RaftRemnant> Keys { get; internal init; } = [];

    /// <summary>
    /// The earlier backups in the silos' places for backups, which may still have the data, and the silos whose backups
    /// could not be listed.
    /// </summary>
    public IReadOnlyList<RaftRemnant> Backups { get; internal init; } = [];

    /// <summary>
    /// When the last of <see cref="Backups"/> is deleted; null if there is none, or one is kept until you delete it.
    /// </summary>
    public DateTimeOffset? BackupsUntil =>
        Backups.Any(static one => one.Until is null) ? null : Backups.Max(static one => one.Until);
}

/// <summary>Items of one kind that an erasure deletes.</summary>
/// <param name="Kind"><c>states</c>, <c>reminders</c>, <c>jobs</c>, <c>journals</c>, <c>subscriptions</c> or
/// <c>events</c>.</param>
/// <param name="Owner">Their grain type, or for events their stream provider.</param>
/// <param name="Count">How many there are. The events of one call to publish count as one.</param>
public sealed record RaftErasedItems(string Kind, string Owner, long Count);

/// <summary>Something that an erasure leaves.</summary>
/// <param name="Place">Where it is.</param>
/// <param name="Until">When it is gone, if the options stay and all silos run; null if nothing deletes it in a known
/// time.</param>
public sealed record RaftRemnant(string Place, DateTimeOffset? Until);
