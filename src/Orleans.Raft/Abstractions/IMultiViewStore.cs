namespace Orleans.Raft;

/// <summary>A state store that opens views of several generations for the price of one.</summary>
internal interface IMultiViewStore
{
    /// <summary>Brief views of distinct generations. Dispose them together, in their order.</summary>
    IStateView[] OpenViews(long[] generations);

    /// <summary>Such views of any store.</summary>
    static IStateView[] Open(IStateStore store, long[] generations) =>
        store is IMultiViewStore joint ? joint.OpenViews(generations) : Array.ConvertAll(generations, store.OpenView);
}
