namespace Orleans.Raft.Storage.Indexes;

/// <summary>How the values of a column are encoded. Both bytes are stored, and are part of the index's id.</summary>
internal readonly record struct ColumnShape(ColumnType Kind, byte Flags)
{
    public const byte Descending = 1;
    public const byte Collection = 2;
    public const byte Included = 4;

    public bool IsDescending => (Flags & Descending) != 0;

    public bool IsIncluded => (Flags & Included) != 0;
}
