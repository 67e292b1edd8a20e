namespace Orleans.Raft;

/// <summary>A view that can read rows without pushing those of callers out of the store's cache.</summary>
internal interface IUncachedView
{
    /// <summary>From now on, it serves a reader that needs each row once, as a backup does.</summary>
    void BypassCache();
}
