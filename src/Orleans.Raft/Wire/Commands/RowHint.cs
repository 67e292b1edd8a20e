namespace Orleans.Raft.Wire;

/// <summary>
/// A leader's hint on a command: the command's condition holds for its row (docs/safety/commands.md#hints). The
/// default is no hint.
/// </summary>
/// <param name="Code">0 for no hint, 1 if there is no row, and otherwise 2 plus the row's length.</param>
/// <param name="Excerpt">What the command needs of the row, in its state machine's encoding.</param>
internal readonly record struct RowHint(int Code, ReadOnlyMemory<byte> Excerpt = default)
{
    /// <summary>Whether the leader says nothing.</summary>
    public bool IsNone => Code == 0;

    /// <summary>Whether there is a row.</summary>
    public bool HasRow => Code > 1;

    /// <summary>The length of the row, which the command may free.</summary>
    public int RowBytes => Math.Max(0, Code - 2);

    /// <summary>The hint for a row, or for its absence, that a command accepts.</summary>
    public static RowHint Of(byte[]? row, ReadOnlyMemory<byte> excerpt = default) =>
        new(row is null ? 1 : 2 + row.Length, excerpt);

    /// <summary>The same hint for a row of another length.</summary>
    public RowHint WithRowBytes(int bytes) => HasRow ? this with { Code = 2 + bytes } : this;

    /// <summary>Whether another hint says the same.</summary>
    public bool Is(RowHint other) => Code == other.Code && Excerpt.Span.SequenceEqual(other.Excerpt.Span);
}
