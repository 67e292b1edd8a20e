namespace Orleans.Raft;

/// <summary>A view that can begin a scan at the end of a range.</summary>
internal interface IBackwardView
{
    /// <summary>The rows of <see cref="IStateView.Scan"/> in descending order.</summary>
    IEnumerable<StateRow> ScanBackward(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to);

    /// <summary>Such rows of any view. An application's own store has to read the whole range first.</summary>
    static IEnumerable<StateRow> Scan(IStateView view, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
        view is IBackwardView backward ? backward.ScanBackward(from, to) : view.Scan(from, to).Reverse();
}
