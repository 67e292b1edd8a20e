namespace Orleans.Raft;

/// <summary>A state store that opens views of several generations for the price of one.</summary>
internal interface IMultiViewStore
{
    /// <summary>Brief views of distinct generations. Dispose them together, in their order.</summary>
    /// <param name="generations">The generations.</param>
    /// <param name="isCachedOnly">Whether a read that would need the disk throws instead.</param>
    IStateView[] OpenViews(long[] generations, bool isCachedOnly);

    /// <summary>Such views of any store.</summary>
    static IStateView[] Open(IStateStore store, long[] generations, bool isCachedOnly = false) =>
        store is IMultiViewStore joint
            ? joint.OpenViews(generations, isCachedOnly)
            : Array.ConvertAll(generations, store.OpenView);
}
