using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Remembers the silos that were to get a vote and did not catch up. Such a silo answers the leader, so it looks as good
/// a choice as before, and the same move would be made and undone without end. It is therefore left out for a time that
/// doubles with each failure. A restart of the silo ends that time, since it is the usual remedy.
/// </summary>
internal sealed class LaggingSpares
{
    private static readonly Backoff Rests = new(TimeSpan.FromMinutes(10), TimeSpan.FromDays(1));

    private readonly Dictionary<string, (Guid Process, TimeSpan Since, int Earlier)> _rests = new(
        StringComparer.Ordinal
    );

    /// <summary>Records that a move to a silo was undone.</summary>
    public void Add(SiloBinding silo, TimeSpan now)
    {
        var earlier =
            _rests.TryGetValue(silo.Silo, out var last) && last.Process == silo.Process ? last.Earlier + 1 : 0;
        _rests[silo.Silo] = (silo.Process, now, earlier);
    }

    /// <summary>Whether a silo is to get no vote for now.</summary>
    public bool IsResting(SiloBinding silo, TimeSpan now) =>
        _rests.TryGetValue(silo.Silo, out var rest)
        && rest.Process == silo.Process
        && now - rest.Since < Rests.After(rest.Earlier);
}
