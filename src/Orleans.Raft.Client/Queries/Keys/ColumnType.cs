namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// How a column's values are encoded. The numbers are stored. After <see cref="ColumnValues.Convert"/>, a value has the
/// type named here.
/// </summary>
internal enum ColumnType : byte
{
    /// <summary>A <see cref="string"/>; also for characters.</summary>
    Text = 1,

    /// <summary>An <see cref="Int128"/>, for integers of up to 64 bits and for enums.</summary>
    Integer = 2,

    /// <summary>A <see cref="float"/>.</summary>
    Single = 3,

    /// <summary>A <see cref="double"/>.</summary>
    Double = 4,

    /// <summary>A <see cref="decimal"/>.</summary>
    Decimal = 5,

    /// <summary>A <see cref="bool"/>.</summary>
    Boolean = 6,

    /// <summary>A <see cref="System.Guid"/>.</summary>
    Guid = 7,

    /// <summary>A <see cref="DateTimeOffset"/>; also for a <see cref="DateTime"/>.</summary>
    Instant = 8,

    /// <summary>A <see cref="DateOnly"/>.</summary>
    Date = 9,

    /// <summary>A <see cref="TimeOnly"/>.</summary>
    Time = 10,

    /// <summary>A <see cref="TimeSpan"/>.</summary>
    Duration = 11,

    /// <summary>
    /// A <see cref="string"/> in upper case. It is a type and not a flag, so that release 0.3.0 refuses conditions on
    /// it.
    /// </summary>
    CaselessText = 12,
}
