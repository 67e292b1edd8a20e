using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// What a feature writes to get a <see cref="RowFamily"/>: how its commands change rows. It keeps no state of its own,
/// and the same commands must produce the same rows on every replica. Reads need no code, because they return rows.
/// </summary>
internal interface IRowMachine
{
    /// <summary>
    /// Null if the family's groups may split. Else the reason for operators, which continues "can't be split: on s1, ".
    /// </summary>
    string? WhyNeverSplit => null;

    /// <summary>Applies a command of the group's own slots. An exception stops the replica.</summary>
    RowAnswer Apply(in SlotRows rows, in RowCommand command);

    /// <summary>Whether commands of a kind read the row of their key, which is then loaded beforehand.</summary>
    bool ReadsRow(byte kind) => true;

    /// <summary>
    /// The commands that are due without a caller, such as expiry. The leader's silo asks at an interval and proposes
    /// them. The rows may have changed by then, so each command must check its own condition.
    /// </summary>
    IEnumerable<RowCommand> FindWork(IStateReader rows, DateTimeOffset now) => [];
}

/// <summary>
/// The rows that a command may use: those in the slot of its key. Slots are what moves between groups, so nothing else is
/// certain to be in the same group.
/// </summary>
/// <param name="rows">The group's rows, with the changes of all earlier commands.</param>
/// <param name="own">The command's key.</param>
/// <param name="version">Identifies the command.</param>
internal readonly struct SlotRows(IScannedRows rows, ReadOnlyMemory<byte> own, RecordVersion version)
{
    /// <summary>A value that no other command of the family gets, not even in another cluster.</summary>
    public RecordVersion Version => version;

    /// <summary>The term of the command's entry. A recovery always begins a new one.</summary>
    public long Term { get; init; }

    /// <summary>A row's value, which must not be changed; null if there is none.</summary>
    public byte[]? Get(ReadOnlySpan<byte> key) => rows.Get(Checked(key));

    /// <summary>Stores a row. The value is kept, not copied.</summary>
    public void Put(ReadOnlySpan<byte> key, byte[] value) => rows.Put(Checked(key), value);

    /// <summary>Deletes a row, if there is one.</summary>
    public void Delete(ReadOnlySpan<byte> key) => rows.Delete(Checked(key));

    /// <summary>Deletes a row that a scan has returned.</summary>
    public void Delete(StateRow row)
    {
        Checked(row.Key);
        rows.Delete(row);
    }

    /// <summary>The first rows of a range, in order, until one of the limits is reached.</summary>
    public List<StateRow> Scan(KeyRange range, int maxRows, long maxBytes) =>
        range.Slots is { } slots && RowKey.TryGetSlot(own.Span, out var slot) && slots == new SlotRange(slot, slot)
            ? rows.Scan(range.From, range.To, maxRows, maxBytes)
            : throw Outside(range.From.Span);

    private ReadOnlySpan<byte> Checked(ReadOnlySpan<byte> key) =>
        key.SequenceEqual(own.Span)
        || (RowKey.TryGetSlot(key, out var slot) && RowKey.TryGetSlot(own.Span, out var mine) && slot == mine)
            ? key
            : throw Outside(key);

    private InvalidOperationException Outside(ReadOnlySpan<byte> key) =>
        new(
            $"The command for the row {Convert.ToHexString(own.Span)} uses {Convert.ToHexString(key)} in another slot."
        );
}
