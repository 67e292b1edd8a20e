namespace Orleans.Raft.Testing;

/// <summary>A silo has ended, and the test neither caused nor expects that.</summary>
internal sealed class SiloEndedException(IWatched silo)
    : Exception($"{silo.Name} has ended by itself. Its log ends with:\n{TestWatch.Excerpt(silo.Lines, 0, 40)}");
