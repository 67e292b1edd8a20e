namespace Orleans.Raft;

/// <summary>A view that can scan without allocating memory for each row.</summary>
internal interface IBorrowedRowsView
{
    /// <summary>
    /// The rows of <see cref="IStateView.Scan"/>. The arrays of a row are valid only until the next one is asked for.
    /// </summary>
    IEnumerable<StateRow> ScanBorrowed(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to);

    /// <summary>Such rows of any view.</summary>
    static IEnumerable<StateRow> Scan(IStateView view, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
        view is IBorrowedRowsView lending ? lending.ScanBorrowed(from, to) : view.Scan(from, to);
}
