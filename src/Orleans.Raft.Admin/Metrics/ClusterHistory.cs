namespace Orleans.Raft.Admin;

/// <summary>
/// Adds up the histories of all silos. It keeps the samples that it has once received, so that the charts of an open
/// console do not lose a silo's past when that silo stops.
/// </summary>
internal sealed class ClusterHistory
{
    private readonly Dictionary<(string Silo, long Time), SiloSample> _samples = [];

    /// <summary>Takes the silos' latest answers, and returns the last hour of one silo, or else of all.</summary>
    public HistoryPoint[] Update(Dictionary<string, SiloSample[]> answers, DateTimeOffset now, string? only = null)
    {
        lock (_samples)
        {
            foreach (var (silo, samples) in answers)
            {
                Array.ForEach(samples, sample => _samples[(silo, sample.Time)] = sample);
            }

            var oldest = now.ToUnixTimeSeconds() - SiloHistory.KeptSeconds;
            _samples.Keys.Where(key => key.Time < oldest).ToList().ForEach(key => _samples.Remove(key));
            return HistoryPoint.Merge(
                _samples.Where(one => only is null || one.Key.Silo == only).Select(one => one.Value)
            );
        }
    }
}
