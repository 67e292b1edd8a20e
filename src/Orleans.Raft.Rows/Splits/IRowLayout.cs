using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>A family's state machine, as a <see cref="SplitMachine"/> runs it. Each command stays within one slot.</summary>
internal interface ISlotMachine
    : IScanningStateMachine,
        IPagedViewStateMachine,
        IKeyedStateMachine,
        IZeroCopyStateMachine
{
    /// <summary>The facts by which it refuses slots.</summary>
    StoredGroupConstants StoredConstants { get; }

    /// <summary>Where its rows belong.</summary>
    IRowLayout Layout { get; }

    /// <summary>
    /// The target of a split has a copy that is incomplete, or of a history that was lost. Deletes the shared rows that
    /// vouch for other rows.
    /// </summary>
    void ForgetSharedRows(IScannedRows rows) { }

    /// <summary>False for a command that may rewrite rows, but changes nothing that a backup has of them.</summary>
    bool AffectsBackups(ReadOnlyMemory<byte> command) => true;
}

/// <summary>The value of a row; null if there is none.</summary>
internal delegate byte[]? RowLookup(ReadOnlySpan<byte> key);

/// <summary>Tells the slot of a row from its key. The keys 0 and 255 and all that begin with them are the layer's own.</summary>
internal interface IRowLayout
{
    /// <summary>In place of a slot: the row belongs to its group, and no split touches it.</summary>
    const int Stays = -1;

    /// <summary>In place of a slot: both groups of a split need the row.</summary>
    const int Shared = -2;

    /// <summary>The slot of a row, <see cref="Stays"/> or <see cref="Shared"/>.</summary>
    int SlotOf(ReadOnlySpan<byte> key);

    /// <summary>After a row of another slot: where the next row of some slots can be. Null if it may follow at once.</summary>
    byte[]? Seek(ReadOnlySpan<byte> key, SlotRange slots) => null;

    /// <summary>Why a copy of a row would be incomplete; null if it can be copied.</summary>
    string? WhyIncomplete(StateRow row) => null;

    /// <summary>Whether a row is a piece of another one, and leaves its group only as a part of that.</summary>
    bool IsPiece(ReadOnlySpan<byte> key) => false;

    /// <summary>The value of a row together with its pieces, which must be of the same moment.</summary>
    byte[] WholeOf(StateRow row, RowLookup pieces) => row.Value;

    /// <summary>By how many bytes a row grows when its reader unpacks it.</summary>
    int GrowthOf(StateRow row) => 0;

    /// <summary>Whether backups have a row.</summary>
    bool IsBackedUp(ReadOnlySpan<byte> key) => key[0] is not (0 or byte.MaxValue);
}

/// <summary>The layout of <see cref="RowKey"/>.</summary>
internal sealed class RowKeyLayout : IRowLayout
{
    public static RowKeyLayout Instance { get; } = new();

    /// <inheritdoc/>
    public int SlotOf(ReadOnlySpan<byte> key) => RowKey.TryGetSlot(key, out var slot) ? slot : IRowLayout.Stays;

    /// <inheritdoc/>
    public byte[]? Seek(ReadOnlySpan<byte> key, SlotRange slots)
    {
        if (!RowKey.IsHashFirst(key[0]))
        {
            return null;
        }

        if (SlotOf(key) < slots.First)
        {
            return RowKey.Create(key[0], (uint)slots.First << RowKey.SlotShift, []);
        }

        return [(byte)(key[0] + 1)];
    }
}
