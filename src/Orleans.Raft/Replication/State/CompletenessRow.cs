using System.Buffers.Binary;

namespace Orleans.Raft.Replication;

/// <summary>
/// A replica's metadata row that says whether the external store has all rows of its state. The metadata row names its
/// replica, because snapshots carry it to other replicas, for which it is void. A state without an external store has
/// no such metadata row.
/// </summary>
internal static class CompletenessRow
{
    /// <summary>Its key among the replica's own metadata rows.</summary>
    public static readonly byte[] Key = [StoredTags.LocalRows.Whole];

    /// <summary>A part may be missing. Stored, since a missing metadata row would not show it to recovery tools.</summary>
    public static readonly byte[] Partial = [0];

    /// <summary>All of this generation's rows are there.</summary>
    public static byte[] Of(ReplicaStoreId home, long generation)
    {
        var completenessRow = new byte[16 + (2 * sizeof(long))];
        home.Store.TryWriteBytes(completenessRow);
        BinaryPrimitives.WriteInt64LittleEndian(completenessRow.AsSpan(16), home.Replica);
        BinaryPrimitives.WriteInt64LittleEndian(completenessRow.AsSpan(24), generation);
        return completenessRow;
    }

    /// <summary>Whether a metadata row confirms that all rows of this generation are there.</summary>
    public static bool IsWhole(byte[] completenessRow, ReplicaStoreId home, long generation) =>
        completenessRow.AsSpan().SequenceEqual(Of(home, generation));
}
