namespace Orleans.Raft.Testing;

/// <summary>A silo, a client or another process that a test has started.</summary>
internal interface IWatched
{
    string Name { get; }

    /// <summary>False for a client or a tool, of which a failure shows less.</summary>
    bool IsSilo { get; }

    bool IsDisposed { get; }

    /// <summary>True if it is a silo that has ended, and the test neither caused nor expects that.</summary>
    bool HasEndedByItself { get; }

    /// <summary>What it has logged so far.</summary>
    string[] Lines { get; }
}
