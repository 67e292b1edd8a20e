namespace Orleans.Raft.ClusterSimulation;

/// <summary>Counts what each silo sends and receives, by the kind of message.</summary>
internal sealed class Traffic(World world)
{
    private readonly Dictionary<(string Kind, string Silo), (long Messages, long Bytes)> _counts = [];
    private readonly TimeSpan _began = world.Now;

    public void Add(string kind, SimSilo from, SimSilo to, int bytes)
    {
        foreach (var key in (ReadOnlySpan<(string, string)>)[(kind, from.Name), (kind, to.Name)])
        {
            var (messages, sum) = _counts.GetValueOrDefault(key);
            _counts[key] = (messages + 1, sum + bytes);
        }
    }

    /// <summary>The messages between all silos.</summary>
    public long Messages(string kind) =>
        _counts.Where(one => one.Key.Kind == kind).Sum(static one => one.Value.Messages) / 2;

    /// <summary>The messages per second of the median silo.</summary>
    public double MedianMessages(string kind) => Median(Of(kind).Select(static one => one.Messages));

    /// <summary>A line for each kind, with the rates of the median silo and of the busiest one.</summary>
    public IEnumerable<string> Describe() =>
        from kind in _counts.Keys.Select(static key => key.Kind).Distinct().Order()
        let rates = Of(kind).ToArray()
        select $"  {kind, -10} median {MedianMessages(kind), 7:f1} messages/s "
            + $"{Median(rates.Select(static one => one.Bytes)) / 1000, 8:f1} kB/s, "
            + $"most {rates.Max(static one => one.Messages), 7:f1} messages/s {rates.Max(static one => one.Bytes) / 1000, 8:f1} kB/s";

    private static double Median(IEnumerable<double> values) =>
        values.Order().ToArray() is { Length: > 0 } sorted ? sorted[sorted.Length / 2] : 0;

    private IEnumerable<(double Messages, double Bytes)> Of(string kind) =>
        from one in _counts
        where one.Key.Kind == kind
        let seconds = (world.Now - _began).TotalSeconds
        select (one.Value.Messages / seconds, one.Value.Bytes / seconds);
}
