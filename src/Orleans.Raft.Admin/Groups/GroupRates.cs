using Orleans.Raft.Replication;

namespace Orleans.Raft.Admin;

/// <summary>Successful requests per second.</summary>
internal sealed record GroupRate(double Writes, double Reads);

/// <summary>
/// The rates at which this silo's callers have used each group during the last interval of the charts.
/// </summary>
internal sealed class GroupRates(TimeProvider time)
{
    private readonly Lock _gate = new();
    private Dictionary<RaftGroupId, (long Writes, long Reads)> _counts = [];
    private long _sampledAt = time.GetTimestamp();

    /// <summary>By group, without the idle ones.</summary>
    public Dictionary<string, GroupRate> Last { get; private set; } = [];

    /// <summary>Ends an interval.</summary>
    public void Sample(IEnumerable<GroupRuntime> groups)
    {
        lock (_gate)
        {
            var before = _counts;
            var seconds = Math.Max(0.001, time.GetElapsedTime(_sampledAt).TotalSeconds);
            _counts = groups.ToDictionary(group => group.Descriptor.Id, group => group.Client.Done);
            _sampledAt = time.GetTimestamp();

            // Counts begin again when the silo renews its data directory.
            Last = (
                from count in _counts
                let last = before.GetValueOrDefault(count.Key)
                let rate = new GroupRate(
                    Math.Max(0, count.Value.Writes - last.Writes) / seconds,
                    Math.Max(0, count.Value.Reads - last.Reads) / seconds
                )
                where rate.Writes + rate.Reads > 0
                select (count.Key.ToString(), rate)
            ).ToDictionary();
        }
    }
}
